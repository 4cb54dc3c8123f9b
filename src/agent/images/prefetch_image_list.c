/* Scans the pods for which this node is a successor, and lists their images for prefetch_loop.c. */
#include "src/agent/images/prefetch_image_list.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/pinned_digest.h"
#include "src/agent/images/pull_secrets.h"

/* Limits on the list. Further images are not prefetched. */
#define IMAGES_MAX           512
#define NAMESPACE_IMAGES_MAX 64
/* How long an image stays after this node has stopped being a successor. The order of successors
 * changes briefly whenever a node restarts or a pod moves. */
#define KEEP_MS 600000

/* ---- One image */

bool prefetch_image_has_workload(const struct agent *agent, const struct prefetch_image *image)
{
    return core_get(agent->core, image->workload_key) != NULL;
}

void prefetch_image_request(struct agent *agent, const struct prefetch_image *image,
                            struct fetch_request *ret_request)
{
    struct image_reference reference;
    struct error ignored = ERROR_INIT;
    *ret_request = (struct fetch_request){.image = image->name, .secrets = image->secrets};
    memcpy(ret_request->pinned_digest, image->digest, sizeof(image->digest));
    if (image_reference_parse(image->name, &reference, &ignored) == 0)
        (void)loaded_find(agent, &reference, &ret_request->loaded);
}

static bool find_stored(struct agent *agent, const char *name, const char *digest,
                        struct image_known *ret_known)
{
    struct image_reference reference;
    struct error ignored = ERROR_INIT;
    return image_reference_parse(digest[0] != '\0' ? digest : name, &reference, &ignored) == 0 &&
           image_store_has(agent->image_store, &reference, ret_known);
}

void prefetch_image_refresh(struct agent *agent, struct prefetch_image *image)
{
    struct image_known known;
    image->state = PREFETCH_MISSING;
    if (!find_stored(agent, image->name, image->digest, &known))
        return;
    image->state = known.is_prefetched && known.pins_count == 0 ? PREFETCH_STORED : PREFETCH_IN_USE;
    image->size_bytes = known.disk_bytes;
    ARRAY_COPY(image->manifest_digest, known.manifest_digest);
}

static void image_fini(struct prefetch_image *image)
{
    mem_free(image->name);
    mem_free(image->secrets);
    mem_free(image->workload_key);
}

/* ---- Scanning */

struct scan {
    struct agent *agent;
    struct prefetch_list *list;
    /* The pod that is being visited. */
    struct model_pod spec;
    char workload_key[MODEL_KEY_TEXT_BYTES_MAX];
    struct buf secrets;
    uint32_t rank;
};

/* Returns NULL if the image is new and the list is full. */
static struct prefetch_image *find_or_add(struct prefetch_list *list, const char *namespace_name,
                                          const char *name, const char *digest)
{
    const uint64_t tenant = share_tenant(bytes_of_string(namespace_name));
    size_t namespace_count = 0;
    for (size_t i = 0; i < list->count; i++) {
        struct prefetch_image *image = &list->images[i];
        if (image->tenant != tenant)
            continue;
        if (string_equal(image->digest, digest) && string_equal(image->name, name))
            return image;
        namespace_count++;
    }
    if (list->count >= IMAGES_MAX || namespace_count >= NAMESPACE_IMAGES_MAX)
        return NULL;
    MEM_GROW(list->images, list->count, list->capacity);
    struct prefetch_image *image = &list->images[list->count++];
    *image = (struct prefetch_image){.name = mem_strdup(name),
                                     .tenant = tenant,
                                     .rank = PREFETCH_RANK_NONE,
                                     .next_rank = PREFETCH_RANK_NONE};
    memcpy(image->digest, digest, strlen(digest) + 1);
    return image;
}

/* Returns true if the pod would be allowed to fetch the image. */
static bool may_fetch(const struct scan *scan, const char *name, enum kube_pull_policy policy)
{
    struct image_reference reference;
    struct loaded_image loaded;
    struct error ignored = ERROR_INIT;
    return image_reference_parse(name, &reference, &ignored) == 0 &&
           image_scope_check_name(reference.name, scan->spec.namespace_name, &ignored) == 0 &&
           (policy != KUBE_PULL_POLICY_NEVER || loaded_find(scan->agent, &reference, &loaded));
}

static void add_image(struct scan *scan, const char *name, const char *digest,
                      enum kube_pull_policy policy)
{
    struct image_known known;
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    name = namespace_images_resolve(scan->agent, scan->spec.namespace_name, name, digest, stored);
    if ((find_stored(scan->agent, name, digest, &known) && !known.is_prefetched) ||
        !may_fetch(scan, name, policy))
        return;
    struct prefetch_image *image = find_or_add(scan->list, scan->spec.namespace_name, name, digest);
    if (image == NULL || scan->rank >= image->next_rank)
        return;
    if (scan->secrets.size_bytes == 0)
        pull_secrets_list(scan->agent, &scan->spec, &scan->secrets);
    mem_free(image->secrets);
    mem_free(image->workload_key);
    image->secrets = mem_strdup(buf_text(&scan->secrets));
    image->workload_key = mem_strdup(scan->workload_key);
    image->next_rank = scan->rank;
}

/* Adds the images of the containers that have started. Their digests prove that the namespace may
 * use them. */
static void add_containers(struct scan *scan, const struct wire_assignment *pod)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    KUBE_FOREACH (container, scan->spec.all_containers)
        if (running_image_digest(pod, container->name, digest))
            add_image(scan, container->image, digest, container->image_pull_policy);
}

static void add_pod(void *context, const struct wire_assignment *pod, struct bytes body,
                    uint32_t rank)
{
    struct scan *scan = context;
    struct model_pod *spec = &scan->spec;
    struct error ignored = ERROR_INIT;
    if (model_pod_decode(body, spec, &ignored) < 0)
        return;
    TEXT_FORMAT(scan->workload_key, "%.*s", BYTES_ARGS(pod->workload_key));
    scan->rank = rank;
    add_containers(scan, pod);
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_IMAGE &&
            pod->state == WIRE_ASSIGNMENT_STATE_RUNNING)
            add_image(scan, spec->volumes[i].image, "", spec->volumes[i].pull_policy);
    buf_fini(&scan->secrets);
    model_pod_fini(spec);
}

static void finish_scan(struct agent *agent, struct prefetch_list *list)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        struct prefetch_image *image = &list->images[i];
        image->rank = image->next_rank;
        image->next_rank = PREFETCH_RANK_NONE;
        prefetch_image_refresh(agent, image);
        if (image->rank != PREFETCH_RANK_NONE)
            image->wanted_boot_ms = now_boot_ms;
        if (image->rank != PREFETCH_RANK_NONE ||
            (image->state == PREFETCH_STORED && now_boot_ms < image->wanted_boot_ms + KEEP_MS &&
             prefetch_image_has_workload(agent, image)))
            list->images[kept++] = *image;
        else
            image_fini(image);
    }
    list->count = kept;
}

bool prefetch_list_scan(struct agent *agent, struct prefetch_list *list)
{
    struct scan scan = {.agent = agent, .list = list, .secrets = BUF_INIT};
    bool is_done = core_each_takeover(agent->core, &list->cursor, add_pod, &scan);
    if (is_done)
        finish_scan(agent, list);
    return is_done;
}

void prefetch_list_fini(struct prefetch_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        image_fini(&list->images[i]);
    mem_free(list->images);
    *list = (struct prefetch_list){.images = NULL};
}
