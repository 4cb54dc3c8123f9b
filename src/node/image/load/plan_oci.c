/* Plans an OCI layout (image-spec 1.1 image-layout.md): index.json, nested indexes and
 * manifests. */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/image/format/manifest.h"
#include "src/node/image/format/platform.h"
#include "src/node/image/load/plan_internal.h"
#include "src/node/image/string_list.h"

/* Maximum nesting: index.json -> image index -> manifest, plus an index that a registry adds. */
#define INDEX_DEPTH_MAX 4

/* Finds and checks the blob for a descriptor. The bundle has already hashed its contents. */
static int find_blob(const struct planner *planner, const struct descriptor *descriptor,
                     const char *what, const struct bundle_file **ret_file, struct error *error)
{
    const struct bundle_file *file = bundle_find_blob(planner->bundle, descriptor->digest);
    if (file == NULL)
        return error_set(error, ERROR_CORRUPT,
                         "the archive is truncated or incomplete: %s %s is missing", what,
                         descriptor->digest);
    if (!string_equal(file->digest, descriptor->digest))
        return error_set(error, ERROR_CORRUPT, "digest mismatch: %s %s hashes to %s", what,
                         descriptor->digest, file->digest);
    if (file->size_bytes != descriptor->size_bytes)
        return error_set(error, ERROR_CORRUPT,
                         "%s %s has %llu bytes, but its descriptor specifies %llu", what,
                         descriptor->digest, (unsigned long long)file->size_bytes,
                         (unsigned long long)descriptor->size_bytes);
    *ret_file = file;
    return 0;
}

static int parse_blob(const struct planner *planner, const struct bundle_file *file,
                      const char *media_type, struct manifest *ret_manifest, struct error *error)
{
    struct buf text = BUF_INIT;
    char quoted[QUOTED_BYTES_MAX];
    if (bundle_read(planner->bundle, file, &text, error) < 0)
        return -1;
    int result = manifest_parse(buf_text(&text), text.size_bytes, media_type, ret_manifest, error);
    buf_fini(&text);
    return result < 0 ? error_prefix(error, "%s", text_quote(file->name, quoted)) : 0;
}

/* Plans one layer. Its blob may be missing from the layout if the node's store has it
 * (image-layout.md, "Blobs"). */
static int add_layer(const struct planner *planner, const struct descriptor *descriptor,
                     struct plan_layer *layer, struct error *error)
{
    if (bundle_find_blob(planner->bundle, descriptor->digest) != NULL)
        return find_blob(planner, descriptor, "layer", &layer->file, error);
    ARRAY_COPY(layer->digest, descriptor->digest);
    layer->size_bytes = descriptor->size_bytes;
    return 0;
}

static int add_image(struct planner *planner, const struct bundle_file *file,
                     const struct manifest *manifest, struct plan_image **ret_image,
                     struct error *error)
{
    const struct bundle_file *config = NULL;
    struct plan_image image;
    if (find_blob(planner, &manifest->config, "configuration", &config, error) < 0)
        return PLAN_FAILED;
    int verdict = plan_image_begin(planner, config, manifest->layers.count, &image, error);
    if (verdict != PLAN_ADDED)
        return verdict;
    image.manifest = file;
    ARRAY_COPY(image.manifest_digest, file->digest);
    for (size_t i = 0; i < image.layers_count; i++) {
        if (add_layer(planner, &manifest->layers.items[i], &image.layers[i], error) < 0) {
            plan_image_fini(&image);
            return PLAN_FAILED;
        }
    }
    return plan_image_end(planner, &image, ret_image, error);
}

static int add_any(struct planner *planner, const struct descriptor *descriptor, unsigned int depth,
                   struct plan_image **ret_image, struct error *error);

static int add_best(struct planner *planner, const struct descriptors *members, unsigned int depth,
                    struct plan_image **ret_image, struct error *error)
{
    for (int wanted = PLATFORM_FITNESS_MAX; wanted > 0; wanted--) {
        for (size_t i = 0; i < members->count; i++) {
            if (platform_fitness(planner->architecture, &members->items[i]) != wanted)
                continue;
            int verdict = add_any(planner, &members->items[i], depth + 1, ret_image, error);
            if (verdict != PLAN_OTHER_PLATFORM)
                return verdict;
        }
    }
    platform_mismatch(planner->architecture, members, &planner->mismatch);
    return PLAN_OTHER_PLATFORM;
}

/* Adds the image of a manifest or index. Recursion is bounded by INDEX_DEPTH_MAX, and breadth by
 * PLAN_DOCUMENTS_MAX. */
static int add_any(struct planner *planner, const struct descriptor *descriptor, unsigned int depth,
                   struct plan_image **ret_image, struct error *error)
{
    const struct bundle_file *file = NULL;
    struct manifest manifest;
    if (depth > INDEX_DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "image indexes are nested deeper than %d levels",
                         INDEX_DEPTH_MAX);
    if (planner->documents_count++ >= PLAN_DOCUMENTS_MAX)
        return error_set(error, ERROR_LIMIT, "the archive has more than %d manifests",
                         PLAN_DOCUMENTS_MAX);
    if (find_blob(planner, descriptor, "manifest", &file, error) < 0 ||
        parse_blob(planner, file, descriptor->media_type, &manifest, error) < 0)
        return PLAN_FAILED;
    int verdict = PLAN_FAILED;
    if (manifest.is_index) {
        verdict = add_best(planner, &manifest.manifests, depth, ret_image, error);
        if (verdict == PLAN_ADDED)
            memcpy((*ret_image)->index_digest, file->digest, sizeof((*ret_image)->index_digest));
    } else {
        verdict = add_image(planner, file, &manifest, ret_image, error);
    }
    manifest_fini(&manifest);
    return verdict;
}

/* Names the image from its annotations. containerd and Docker write a full reference, but skopeo
 * and umoci may write a single word. As in Podman, the word becomes the tag if the user supplied an
 * image name. Otherwise it becomes the name. */
static void name_image(struct planner *planner, struct plan_image *image,
                       const struct descriptor *descriptor)
{
    if (descriptor->name[0] != '\0')
        plan_name(planner, image, descriptor->name);
    else if (strpbrk(descriptor->ref_name, ":/@") != NULL)
        plan_name(planner, image, descriptor->ref_name);
    else
        plan_name_word(planner, image, descriptor->ref_name);
}

static bool is_named_elsewhere(struct planner *planner, const struct descriptor *descriptor)
{
    struct plan_image probe = {.config = NULL};
    bool found = false;
    name_image(planner, &probe, descriptor);
    for (size_t i = 0; i < planner->plan.count && probe.references.count > 0; i++)
        found = found || image_strings_contain(&planner->plan.items[i].references,
                                               probe.references.items[0]);
    found = found || (probe.references.count == 0 && planner->plan.count > 0);
    plan_image_fini(&probe);
    return found;
}

/* Adds an image for each entry of index.json. Entries that share a name are treated as platform
 * variants of one image. */
static int add_members(struct planner *planner, const struct descriptors *members,
                       struct error *error)
{
    int result = 0;
    MEM_AUTO bool *left_out = MEM_NEW_ARRAY(bool, members->count);
    for (size_t i = 0; result == 0 && i < members->count; i++) {
        const struct descriptor *member = &members->items[i];
        struct plan_image *image = NULL;
        int verdict = PLAN_OTHER_PLATFORM;
        if (member->is_attestation)
            continue;
        if (platform_fitness(planner->architecture, member) > 0)
            verdict = add_any(planner, member, 0, &image, error);
        else
            platform_mismatch(planner->architecture,
                              &(struct descriptors){.items = &members->items[i], .count = 1},
                              &planner->mismatch);
        if (verdict == PLAN_ADDED)
            name_image(planner, image, member);
        left_out[i] = verdict == PLAN_OTHER_PLATFORM;
        result = verdict == PLAN_FAILED ? -1 : 0;
    }
    for (size_t i = 0; result == 0 && i < members->count; i++) {
        if (left_out[i] && !is_named_elsewhere(planner, &members->items[i])) {
            *error = planner->mismatch;
            result = -1;
        }
    }
    return result;
}

static int check_layout_version(const struct planner *planner, struct error *error)
{
    const struct bundle_file *file = bundle_find(planner->bundle, "oci-layout");
    struct buf text = BUF_INIT;
    int result = 0;
    if (file == NULL)
        return 0; /* Some image builders omit the oci-layout file. */
    if (bundle_read(planner->bundle, file, &text, error) < 0)
        return -1;
    if (strstr(buf_text(&text), "\"1.") == NULL)
        result = error_set(error, ERROR_UNSUPPORTED, "oci-layout: only version 1 is supported");
    buf_fini(&text);
    return result;
}

int plan_oci(struct planner *planner, const struct bundle_file *index, struct error *error)
{
    struct manifest manifest;
    if (check_layout_version(planner, error) < 0 ||
        parse_blob(planner, index, "", &manifest, error) < 0)
        return -1;
    int result = 0;
    if (!manifest.is_index)
        result = error_set(error, ERROR_CORRUPT, "index.json is not an image index");
    else
        result = add_members(planner, &manifest.manifests, error);
    manifest_fini(&manifest);
    return result;
}
