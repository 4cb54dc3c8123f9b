#include "model/object/revision.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "src/model/encoding/json/json.h"

/* A pod's name is also its hostname, which has at most 63 characters (RFC 1123). */
#define HOST_NAME_CHARS_MAX 63

const char *model_revision_hash(const struct model_kind_info *workload, uint64_t template_hash,
                                char text[static MODEL_REVISION_HASH_BYTES])
{
    /* The Kubernetes alphabet, which has no vowels so that hashes cannot spell words. */
    static const char alphabet[] = "bcdfghjklmnpqrstvwxz2456789";
    /* Mix in the kind, because a DaemonSet and a StatefulSet may have the same name and
     * template. */
    if (workload->revisions != NULL && workload->revisions->shares_revisions)
        template_hash = hash64_string(workload->name, template_hash);
    for (int i = 0; i < MODEL_REVISION_HASH_BYTES - 1; i++, template_hash /= sizeof(alphabet) - 1)
        text[i] = alphabet[template_hash % (sizeof(alphabet) - 1)];
    text[MODEL_REVISION_HASH_BYTES - 1] = '\0';
    return text;
}

size_t model_revision_prefix(const char *workload_name, size_t more_chars)
{
    size_t chars = strlen(workload_name);
    if (chars > HOST_NAME_CHARS_MAX - more_chars)
        for (chars = HOST_NAME_CHARS_MAX - more_chars;
             strchr("-.", workload_name[chars - 1]) != NULL;)
            chars--;
    return chars;
}

void model_revision_name(const struct model_kind_info *workload, const char *workload_name,
                         uint64_t template_hash, struct buf *name)
{
    char text[MODEL_REVISION_HASH_BYTES];
    buf_append(
        name, workload_name,
        model_revision_prefix(workload_name, MODEL_REVISION_HASH_BYTES + MODEL_REVISION_POD_CHARS));
    buf_append_byte(name, '-');
    buf_append_text(name, model_revision_hash(workload, template_hash, text));
}

bool model_revision_key(const struct model_key *workload, uint64_t template_hash,
                        struct model_key *ret_key)
{
    const struct model_kind_info *kind = model_kind_info(workload->kind);
    buf_auto_t name = BUF_INIT;
    if (kind->revisions == NULL)
        return false;
    model_revision_name(kind, workload->name, template_hash, &name);
    return model_key_set(ret_key, kind->revisions->kind, workload->namespace_name, buf_text(&name));
}

bool model_is_revision(const char *key, struct bytes canonical)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (model_owners_of(canonical, owners) == 0)
        return false;
    const struct model_kind_info *workload = model_key_kind(owners[0].key);
    return workload != NULL && workload->revisions != NULL &&
           workload->revisions == model_key_kind(key) && model_replicas_of(canonical) < 0;
}

/* Clamps a revision number, which users can set, so that adding 1 cannot overflow. */
static long clamp_revision(long number)
{
    return number < 0 ? 0 : number == LONG_MAX ? LONG_MAX - 1 : number;
}

long model_revision_of(const json_t *object)
{
    const json_t *metadata = json_object_get(object, "metadata");
    const char *text =
        model_json_text(json_object_get(metadata, "annotations"), MODEL_ANNOTATION_REVISION);
    if (json_is_integer(json_object_get(object, "revision")))
        return clamp_revision((long)json_integer_value(json_object_get(object, "revision")));
    return text != NULL ? clamp_revision(strtol(text, NULL, 10)) : 0;
}

long model_revision_of_body(struct bytes canonical)
{
    char text[24];
    json_auto_t *field = slice_parse(slice_member(canonical, "revision"));
    long number = (long)json_integer_value(field);
    if (field == NULL &&
        slice_text(slice_annotation(canonical, MODEL_ANNOTATION_REVISION), text, sizeof(text)))
        number = strtol(text, NULL, 10);
    return clamp_revision(number);
}

json_t *model_revision_template(const json_t *object)
{
    bool is_patch = json_object_get(object, "data") != NULL;
    json_t *template =
        json_deep_copy(field_at(object, is_patch ? "data.spec.template" : "spec.template"));
    json_t *labels = field_at(template, "metadata.labels");
    json_object_del(template, "$patch");
    if (!is_patch && labels != NULL)
        json_object_del(labels, model_kind_replicaset.revision_label);
    return template;
}

struct bytes model_revision_image(const json_t *object, const char *container)
{
    const json_t *metadata = json_object_get(object, "metadata");
    const char *at =
        model_json_text(json_object_get(metadata, "annotations"), MODEL_ANNOTATION_IMAGES);
    size_t name_bytes = strlen(container);
    while (at != NULL && *at != '\0') {
        size_t length = strcspn(at, " ");
        if (length > name_bytes && memcmp(at, container, name_bytes) == 0 && at[name_bytes] == '=')
            return (struct bytes){(const uint8_t *)at + name_bytes + 1, length - name_bytes - 1};
        at += length + strspn(at + length, " ");
    }
    return (struct bytes){(const uint8_t *)"", 0};
}
