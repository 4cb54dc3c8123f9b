/* Fills in the fields that the URL implies, applies defaults, and validates the result. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/pod/mirror.h"
#include "model/pod/scheduling.h"
#include "model/pod/sizes.h"
#include "src/api/admission/default_forms.h"
#include "src/api/admission/plugins.h"
#include "src/api/admission/runtime_classes.h"
#include "src/api/lookup/lookup.h"
#include "src/api/strategies/namespace_lifecycle.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/field_validation.h"
#include "src/api/write/write.h"

/* The suffix of generated names, as in Kubernetes. The alphabet has no vowels, to avoid words. */
#define NAME_SUFFIX_CHARS 5
#define NAME_PREFIX_CHARS_MAX                                                                      \
    58 /* A longer prefix is truncated, so that the name is a valid label. */
static const char name_letters[] = "bcdfghjklmnpqrstvwxz2456789";

/* Sets the name to metadata.generateName plus five characters. */
static void generate_name(uint64_t number, json_t *metadata)
{
    const char *prefix = field_text(metadata, "generateName");
    buf_auto_t name = BUF_INIT;
    buf_append(&name, prefix, strnlen(prefix, NAME_PREFIX_CHARS_MAX));
    for (size_t i = 0; i < NAME_SUFFIX_CHARS; i++, number /= sizeof(name_letters) - 1)
        buf_append_byte(&name, (uint8_t)name_letters[number % (sizeof(name_letters) - 1)]);
    json_object_set_new(metadata, "name", present_text(bytes_of_buf(&name)));
}

void write_complete(const struct write *write, json_t *json)
{
    const struct resource_path *path = &write->path;
    json_t *metadata = json_object_get(json, "metadata");
    body_drop_marks(json);
    if (json_object_get(json, "kind") == NULL)
        json_object_set_new(json, "kind", json_string(path->kind->name));
    if (json_object_get(json, "apiVersion") == NULL) {
        json_object_set_new(json, "apiVersion", json_string(path->kind->api_version));
    }
    if (metadata == NULL) {
        metadata = json_object();
        json_object_set_new(json, "metadata", metadata);
    }
    if (!json_is_object(metadata) || field_text(metadata, "name")[0] != '\0')
        return;
    if (path->name != NULL)
        json_object_set_new(metadata, "name", json_string(path->name));
    else if (field_text(metadata, "generateName")[0] != '\0')
        generate_name(write->seed, metadata);
}

bool write_matches_url(const struct write *write, const json_t *json)
{
    const struct resource_path *path = &write->path;
    const char *kind = field_text(json, "kind"), *name = field_text(json, "metadata.name");
    const char *namespace_name = field_text(json, "metadata.namespace");
    if ((kind[0] == '\0' || string_equal(kind, path->kind->name)) &&
        (!path->kind->namespaced || path->namespace_name[0] == '\0' || namespace_name[0] == '\0' ||
         string_equal(namespace_name, path->namespace_name)) &&
        (path->name == NULL || string_equal(name, path->name)))
        return true;
    respond_failure(write->request, 400, "BadRequest", NULL,
                    "the body contains %.80s %.80s/%.260s, which does not match the URL", kind,
                    namespace_name, name);
    return false;
}

bool write_is_resize(const struct api_request *request)
{
    return string_equal(request->url.subresource, "resize");
}

/* A standalone Pod with a new image is placed again, with the sizes in its spec. Its node has no
 * room for those while a resize is pending, so the pod would be lost. */
static bool keeps_its_place(struct api_request *request, struct bytes before, struct bytes after)
{
    const struct model_key *key = &request->write->object.key;
    struct wire_assignment assignment;
    if (!model_kind_info(key->kind)->standalone || model_pod_is_mirror(before) ||
        !pods_assignment(request->api, key->namespace_name, key->name, &assignment) ||
        assignment.resize.shortage.size_bytes == 0 || model_pod_same_containers(before, after))
        return true;
    respond_failure(
        request, 422, "Invalid", NULL,
        "Pod \"%s\" is invalid: spec: Forbidden: the containers cannot be replaced while "
        "a resize is pending; wait for it, or resize the pod back first",
        key->name);
    return false;
}

bool write_may_update(struct api_request *request, struct bytes before, struct bytes after)
{
    struct model_issues issues = {.items = NULL};
    const bool is_valid = (write_is_resize(request) ? model_check_resize : model_check_update)(
                              before, after, &issues) == 0;
    if (!is_valid)
        respond_issues(request, 422, "Invalid", &issues);
    model_issues_fini(&issues);
    return is_valid && (write_is_resize(request) || keeps_its_place(request, before, after));
}

static void note_name(struct api_request *request, const json_t *json)
{
    mem_free(request->subject_name);
    request->subject_name = mem_strdup(field_text(json, "metadata.name"));
}

/* Returns true if the stored object breaks a rule that is newer than the object. */
static bool is_exempt_from_ratchet(struct write *write)
{
    struct model_object object;
    struct model_issues issues;
    json_auto_t *stored = model_json_copy(write_stored(write));
    if (stored == NULL)
        return false;
    if (model_load_json_as(stored, NULL, MODEL_UNKNOWN_DROPPED, &object, &issues) == 0)
        model_object_fini(&object);
    bool is_exempt = model_issues_have_ratcheted(&issues);
    model_issues_fini(&issues);
    return is_exempt;
}

/* Validates the document by the rules of the request's API version. */
static bool load(struct api_request *request, const struct resource_path *path, json_t *json,
                 enum model_unknown unknown, struct model_object *ret_object,
                 struct model_issues *ret_issues)
{
    const struct model_legacy_version *version = view_old_version(request, path->kind);
    const char *namespace_name = path->namespace_name[0] != '\0' ? path->namespace_name : NULL;
    /* Undo the conversion of `body_document`. Loading repeats it. */
    if (version != NULL && version->group != NULL &&
        string_equal(field_text(json, "apiVersion"), path->kind->api_version))
        version->from_current(json);
    bool loaded =
        (path->kind->is_custom
             ? custom_load(request, path, json, unknown, ret_object, ret_issues)
             : model_load_json_tree(json, namespace_name, unknown, ret_object, ret_issues)) == 0;
    if (!model_issues_have_ratcheted(ret_issues) || is_exempt_from_ratchet(request->write))
        return loaded;
    model_issues_ratchet(ret_issues);
    if (loaded)
        model_object_fini(ret_object);
    return false;
}

bool write_validate(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    struct model_issues issues;
    enum model_unknown unknown = MODEL_UNKNOWN_REJECTED;
    json_t *json = model_json_copy(write->document);
    ASSERT(write->state == WRITE_VALIDATING && !write->has_object);
    (void)write_keep(&write->draft, json);
    write_complete(write, json);
    note_name(request, json);
    if (!field_validation_parse(write, &unknown) || !write_matches_url(write, json))
        return false;
    defaults_match(path->kind, write_stored(write), json);
    if (strategy_of(path->kind)->choose != NULL &&
        !strategy_of(path->kind)->choose(request, path, json))
        return false;
    limitranges_complete(write->api, path, json);
    runtime_class_complete(write->api, path, json);
    write->has_object = load(request, path, json, unknown, &write->object, &issues);
    bool is_valid = field_validation_allows(write, &issues);
    if (is_valid && !write->has_object) {
        if (path->kind->is_custom) /* These warnings are about ratcheted rules. */
            respond_warnings(request, &issues);
        respond_issues(request, 422, "Invalid", &issues);
    }
    is_valid = is_valid && write->has_object &&
               (!path->kind->namespaced || namespace_admits(request, path, &write->object.key));
    if (is_valid) {
        respond_warnings(request, &issues);
        defaults_choose_form(write->api, json, &write->object);
        write->core_request.key = model_key_format(&write->object.key, write->key);
    }
    model_issues_fini(&issues);
    return is_valid;
}
