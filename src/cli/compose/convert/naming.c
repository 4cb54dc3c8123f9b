/* Chooses the name of each object, given what the namespace has. An object of the project keeps its
 * name. A new one gets its base name if that is free, and otherwise PROJECT-BASE.
 *
 * A workload's name is also the label "app" of its pods, and the selectors that 0.4.0 created have
 * only that label. All kinds of workloads therefore share one set of names. */
#include "compose/naming.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>

#include "base/hash.h"
#include "base/json_foreach.h"
#include "compose/groups.h"
#include "model/kind.h"
#include "model/pod/gpu_sharing.h"
#include "src/cli/compose/convert/convert.h"

#define WORKLOAD  "workload"
#define CLAIM     "PersistentVolumeClaim"
#define GPU_GROUP "GPU group"
#define IMAGE     "image"

#define BUILT_PREFIX        "localhost/" /* A build gives it to an image without a registry. */
#define QUALIFIED_CHARS_MAX 52           /* The limit for a CronJob. */
#define HASH_SUFFIX_BYTES   sizeof("-12345678")

/* ---- Base names */

void convert_name(char ret_name[static NAME_BYTES_MAX], const char *format, ...)
{
    buf_auto_t full = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&full, format, arguments);
    va_end(arguments);
    size_t length = 0;
    const unsigned char *c = (const unsigned char *)buf_text(&full);
    for (; *c != '\0' && length < NAME_BYTES_MAX - 1; c++)
        if (isalnum(*c) || length > 0)
            ret_name[length++] = isalnum(*c) ? (char)tolower(*c) : '-';
    while (length > 0 && ret_name[length - 1] == '-')
        length--;
    ret_name[length] = '\0';
    if (*c != '\0') /* Long names stay distinct. */
        snprintf(ret_name + NAME_BYTES_MAX - HASH_SUFFIX_BYTES, HASH_SUFFIX_BYTES, "-%08" PRIx32,
                 (uint32_t)hash64(full.data, full.size_bytes, 0));
}

const char *convert_given_name(const struct conversion *conversion, const json_t *resource,
                               const char *key)
{
    json_auto_t *usual = json_sprintf("%s_%s", conversion->project->name, key);
    bool is_usual = text_is(resource, "name", json_text(usual)) && !has_key(resource, "external");
    return is_usual ? NULL : field_text(resource, "name");
}

static const char *label_of(const json_t *object, const char *key)
{
    return json_text(json_object_get(field_at(object, "metadata.labels"), key));
}

static const char *annotation_of(const json_t *object, const char *key)
{
    return json_text(json_object_get(field_at(object, "metadata.annotations"), key));
}

static const char *name_of(const json_t *object)
{
    return field_text(object, "metadata.name");
}

const char *compose_base_name(const json_t *object)
{
    const char *base = label_of(object, COMPOSE_LABEL_BASE_NAME);
    if (base[0] != '\0')
        return base;
    return field_at(object, "spec.containers") != NULL ? label_of(object, "app") : name_of(object);
}

/* Returns the repository of a service's image as a new string. As in Docker, the service "c" of the
 * project "a-b" has the same one as the service "b-c" of "a". */
static json_t *usual_repository(const char *project_name, const char *base)
{
    char prefix[NAME_BYTES_MAX];
    convert_name(prefix, "%s", project_name);
    return json_sprintf("%s-%s", prefix, base);
}

/* Returns the repository of a workload's image as a new string, which is empty for other objects.
 */
static json_t *repository_of(const json_t *object)
{
    const json_t *containers = field_at(compose_pod_template(object), "spec.containers");
    const char *image = field_text(json_array_get(containers, 0), "image");
    if (string_has_prefix(image, BUILT_PREFIX))
        image += strlen(BUILT_PREFIX);
    return json_stringn(image, strcspn(image, ":@"));
}

/* ---- The index of the namespace */

/* Returns one of the maps for a kind:
 *
 *   "own"     from base names to the project's objects
 *   "taken"   from names to the objects that have them, or to null if they are only reserved
 *   "chosen"  from base names to the names of this conversion
 *   "named"   from the explicit names of volumes to their PVCs */
static json_t *table_of(const struct conversion *conversion, const char *kind, const char *table)
{
    const struct model_kind_info *info = model_kind_find(kind);
    const bool is_workload = info != NULL && compose_is_workload(info);
    return map_at(map_at(conversion->names, is_workload ? WORKLOAD : kind), table);
}

/* Returns true if the project created the object. An object with an owner does not count, because a
 * controller may have copied the project's label to it. */
static bool is_own(const struct conversion *conversion, const json_t *object)
{
    return string_equal(label_of(object, COMPOSE_LABEL_PROJECT), conversion->project->label) &&
           json_array_size(field_at(object, "metadata.ownerReferences")) == 0;
}

/* Stores `object` under `key`, unless an older object is already there. An older client does not
 * know base names, and may have added an empty PVC beside the real one. */
static void put_oldest(json_t *table, const char *key, json_t *object)
{
    const json_t *other = json_object_get(table, key);
    if (other == NULL || strcmp(field_text(object, "metadata.creationTimestamp"),
                                field_text(other, "metadata.creationTimestamp")) < 0)
        put(table, key, json_incref(object));
}

static void reserve(const struct conversion *conversion, const char *kind, const char *name)
{
    if (name[0] != '\0')
        (void)put_default(table_of(conversion, kind, "taken"), name, json_null());
}

/* Another project's object reserves what it refers to, even if that does not exist now. Its Service
 * precedes the workload, and a stopped workload would mount any new PVC of the old name. */
static void reserve_references(const struct conversion *conversion, const json_t *object)
{
    json_auto_t *repository = repository_of(object),
                *built = usual_repository(label_of(object, COMPOSE_LABEL_PROJECT),
                                          compose_base_name(object));
    if (json_equal(repository, built)) /* Otherwise it may run this project's image on purpose. */
        reserve(conversion, IMAGE, json_text(repository));
    reserve(conversion, WORKLOAD, label_of(object, "app"));
    reserve(conversion, GPU_GROUP,
            annotation_of(compose_pod_template(object), MODEL_ANNOTATION_GPU_GROUP));
    JSON_ARRAY_FOREACH (volume, field_at(compose_pod_template(object), "spec.volumes"))
        reserve(conversion, CLAIM, field_text(volume, "persistentVolumeClaim.claimName"));
}

void naming_index(struct conversion *conversion)
{
    conversion->names = json_object();
    JSON_ARRAY_FOREACH (object, conversion->source->namespace_objects) {
        const char *kind = field_text(object, "kind");
        const char *owner = label_of(object, COMPOSE_LABEL_PROJECT);
        const char *group = annotation_of(compose_pod_template(object), MODEL_ANNOTATION_GPU_GROUP);
        put(table_of(conversion, kind, "taken"), name_of(object), json_incref(object));
        if (annotation_of(object, COMPOSE_ANNOTATION_VOLUME_NAME)[0] != '\0')
            put_oldest(table_of(conversion, kind, "named"),
                       annotation_of(object, COMPOSE_ANNOTATION_VOLUME_NAME), object);
        if (is_own(conversion, object)) {
            json_auto_t *repository = repository_of(object);
            put(table_of(conversion, IMAGE, "own"), json_text(repository), json_incref(object));
            put_oldest(table_of(conversion, kind, "own"), compose_base_name(object), object);
            put(table_of(conversion, GPU_GROUP, "own"), group, json_incref(object));
        } else if (owner[0] != '\0' && !string_equal(owner, conversion->project->label)) {
            reserve_references(conversion, object);
        }
    }
}

/* ---- Choosing */

/* Gets PROJECT-BASE for the first attempt, and then PROJECT-BASE-2 and so on. */
static void qualify(const struct compose_project *project, const char *base, size_t attempt,
                    char ret_name[static NAME_BYTES_MAX])
{
    if (attempt == 1)
        convert_name(ret_name, "%s-%s", project->name, base);
    else
        convert_name(ret_name, "%s-%s-%zu", project->name, base, attempt);
    const size_t length = strlen(ret_name);
    if (length > QUALIFIED_CHARS_MAX)
        snprintf(ret_name + QUALIFIED_CHARS_MAX + 1 - HASH_SUFFIX_BYTES, HASH_SUFFIX_BYTES,
                 "-%08" PRIx32, (uint32_t)hash64(ret_name, length, 0));
}

json_t *compose_qualified_workload_name(const struct compose_project *project, const char *base)
{
    char name[NAME_BYTES_MAX];
    qualify(project, base, 1, name);
    return json_string(name);
}

const char *naming_object(const struct conversion *conversion, const char *kind, const char *base)
{
    json_t *chosen = table_of(conversion, kind, "chosen");
    const json_t *own = json_object_get(table_of(conversion, kind, "own"), base);
    char name[NAME_BYTES_MAX];
    if (has_key(chosen, base))
        return json_text(json_object_get(chosen, base));
    TEXT_FORMAT(name, "%s", base);
    for (size_t attempt = 1; own == NULL && has_key(table_of(conversion, kind, "taken"), name);)
        qualify(conversion->project, base, attempt++, name);
    const char *result =
        json_text(put_default(chosen, base, json_string(own != NULL ? name_of(own) : name)));
    reserve(conversion, kind, result);
    return result;
}

const char *naming_workload(const struct conversion *conversion, const char *service_name)
{
    char base[NAME_BYTES_MAX];
    convert_name(base, "%s", service_name);
    return naming_object(conversion, WORKLOAD, base);
}

json_t *convert_selector(const struct conversion *conversion, const char *service_name)
{
    return json_pack("{s:s, s:s}", "app", naming_workload(conversion, service_name),
                     COMPOSE_LABEL_PROJECT, conversion->project->label);
}

const char *naming_foreign_claim(const struct conversion *conversion, const char *key,
                                 const char *base)
{
    const json_t *volume = json_object_get(field_at(conversion->project->model, "volumes"), key);
    const char *given = convert_given_name(conversion, volume, key);
    if (given == NULL)
        return NULL;
    const json_t *named = json_object_get(table_of(conversion, CLAIM, "named"), given);
    const json_t *own = json_object_get(table_of(conversion, CLAIM, "own"), base);
    const json_t *holder = json_object_get(table_of(conversion, CLAIM, "taken"), base);
    if (has_key(volume, "external"))
        return named != NULL ? name_of(named) : base;
    if (string_equal(annotation_of(own, COMPOSE_ANNOTATION_VOLUME_NAME), given))
        return NULL;
    if (named != NULL)
        return name_of(named);
    /* As in Docker, the name may be that of a volume that was created by hand. */
    const bool is_unowned =
        json_is_object(holder) && label_of(holder, COMPOSE_LABEL_PROJECT)[0] == '\0';
    return own == NULL && is_unowned ? base : NULL;
}

/* Chooses between two names of something that is not an object, and that workloads only mention. */
static const char *choose_mention(const struct conversion *conversion, const char *kind,
                                  const char *usual, const char *qualified)
{
    const json_t *own = table_of(conversion, kind, "own");
    const bool is_taken =
        has_key(table_of(conversion, kind, "taken"), usual) && !has_key(own, usual);
    return is_taken || has_key(own, qualified) ? qualified : usual;
}

json_t *naming_gpu_group(const struct conversion *conversion, const char *gpu)
{
    json_auto_t *qualified = json_sprintf("%s/%s", conversion->project->name, gpu);
    return json_string(choose_mention(conversion, GPU_GROUP, gpu, json_text(qualified)));
}

json_t *naming_image(const struct conversion *conversion, const char *base)
{
    const char *project = conversion->project->name;
    json_auto_t *usual = usual_repository(project, base);
    json_auto_t *qualified = json_sprintf("%s-%08" PRIx32, json_text(usual),
                                          (uint32_t)hash64(project, strlen(project), 0));
    return json_sprintf("%s:latest",
                        choose_mention(conversion, IMAGE, json_text(usual), json_text(qualified)));
}
