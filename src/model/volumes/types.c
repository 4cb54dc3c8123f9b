/* The volume types (model/pod/volume_type.h). Each has a message in the schema, a decoder, and a
 * row in the table at the end. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "src/model/decode/value_sources.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"
#include "src/model/volumes/source.h"

/* ---- emptyDir */

void model_check_empty_dir_volume_source(struct model_checker *checker, json_t *object,
                                         const struct model_path *path)
{
    const char *medium = model_json_text(object, "medium");
    if (medium != NULL && !string_equal(medium, "Memory") && !model_is_huge_medium(medium))
        model_check_dubious(checker, MODEL_PATH_KEY(path, "medium"), MODEL_REASON_NOT_SUPPORTED,
                            "unsupported value '%.*s': must be Memory, HugePages, HugePages-SIZE, "
                            "or empty for the node's disk",
                            MODEL_SHOWN_CHARS_MAX, medium);
}

static void decode_empty_dir(struct model_arena *arena, const struct kube_volume *source,
                             struct model_volume *volume)
{
    const char *medium = source->empty_dir->medium;
    volume->memory = string_equal(medium, "Memory");
    volume->has_huge_pages = model_is_huge_medium(medium);
    volume->has_unknown_medium = medium[0] != '\0' && !volume->memory && !volume->has_huge_pages;
    (void)model_quantity_parse_whole(source->empty_dir->size_limit, &volume->size_limit_bytes);
}

/* ---- hostPath */

void model_check_pod_host_path(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    buf_auto_t rooted = BUF_INIT;
    buf_printf(&rooted, "/%s/", model_json_text(object, "path"));
    if (strstr(buf_text(&rooted), "/../") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "path"), MODEL_REASON_INVALID,
                           "must not contain '..'");
}

static void decode_host_path(struct model_arena *arena, const struct kube_volume *source,
                             struct model_volume *volume)
{
    volume->host_path = source->host_path->path;
    volume->host_path_type = source->host_path->type;
}

/* ---- persistentVolumeClaim */

static void decode_claim(struct model_arena *arena, const struct kube_volume *source,
                         struct model_volume *volume)
{
    volume->claim = source->persistent_volume_claim->claim_name;
    volume->read_only = source->persistent_volume_claim->read_only;
}

/* ---- ephemeral */

void model_check_persistent_volume_claim_template(struct model_checker *checker, json_t *object,
                                                  const struct model_path *path)
{
    static const char *const sources[] = {"dataSource", "dataSourceRef"};
    const json_t *spec = json_object_get(object, "spec");
    for (size_t i = 0; i < ARRAY_LENGTH(sources); i++)
        if (json_object_get(spec, sources[i]) != NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), sources[i]),
                               MODEL_REASON_NOT_SUPPORTED,
                               "not supported: an ephemeral volume starts empty; mount a cloned "
                               "claim, or copy the data in an init container");
}

static void decode_ephemeral(struct model_arena *arena, const struct kube_volume *source,
                             struct model_volume *volume)
{
    const struct kube_persistent_volume_claim_spec *claim =
        source->ephemeral->volume_claim_template->spec;
    (void)model_quantity_parse_whole(model_pairs_text(&claim->resources->requests, "storage"),
                                     &volume->size_limit_bytes);
}

/* ---- nfs */

static void decode_nfs(struct model_arena *arena, const struct kube_volume *source,
                       struct model_volume *volume)
{
    volume->server = source->nfs->server;
    volume->path = source->nfs->path;
    volume->read_only = source->nfs->read_only;
}

/* ---- image */

/* Defaults pullPolicy in the same way as for a container's image. */
void model_check_image_volume_source(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    const char *reference = model_json_text(object, "reference");
    if (reference != NULL && json_object_get(object, "pullPolicy") == NULL)
        model_json_put(
            object, "pullPolicy",
            json_string(model_image_has_mutable_tag(reference) ? "Always" : "IfNotPresent"));
}

static void decode_image(struct model_arena *arena, const struct kube_volume *source,
                         struct model_volume *volume)
{
    volume->image = source->image->reference;
    volume->pull_policy = source->image->pull_policy;
    volume->read_only = true;
}

/* ---- The tables */

const struct model_volume_type model_volume_types[] = {
    {"hostPath", MODEL_VOLUME_HOST_PATH, .decode = decode_host_path},
    {"ephemeral", MODEL_VOLUME_EMPTY_DIR, .decode = decode_ephemeral, .can_be_seeded = true},
    {"emptyDir", MODEL_VOLUME_EMPTY_DIR, .decode = decode_empty_dir, .can_be_seeded = true},
    {"configMap", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"secret", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"downwardAPI", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"projected", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"persistentVolumeClaim", MODEL_VOLUME_CLAIM, .decode = decode_claim, .can_be_seeded = true},
    {"nfs", MODEL_VOLUME_REMOTE, .decode = decode_nfs, .is_reproducible = true, .title = "NFS",
     .option_problem = model_nfs_option_problem},
    {"image", MODEL_VOLUME_IMAGE, .decode = decode_image, .is_reproducible = true},
    {"csi", MODEL_VOLUME_SOURCE, model_csi_is_source, model_decode_source, .is_reproducible = true},
    {"csi", MODEL_VOLUME_CSI, model_csi_is_external, .decode = model_decode_csi},
    {.name = NULL},
};
