/* Finds the digest that other pods of the same workload version already run. A tag may have moved
 * since they started. */
#include "src/agent/images/pinned_digest.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "image/store.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "shoal/successors.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/pod_table.h"

struct search {
    const struct wire_assignment *own;
    const char *container;
    char *digest;
    uint64_t created_wall_ms;
    struct image_store *prefetched_in; /* If not NULL, only its prefetched images count. */
};

static const struct wire_container_status *find_container(const struct wire_assignment *assignment,
                                                          const char *name)
{
    size_t size_bytes = strlen(name);
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].name.size_bytes == size_bytes &&
            memcmp(assignment->containers[i].name.data, name, size_bytes) == 0)
            return &assignment->containers[i];
    return NULL;
}

bool running_image_digest(const struct wire_assignment *pod, const char *container,
                          char ret_digest[static IMAGE_DIGEST_BYTES_MAX])
{
    const struct wire_container_status *status = find_container(pod, container);
    if (status == NULL || status->image_id.size_bytes == 0 ||
        status->image_id.size_bytes >= IMAGE_DIGEST_BYTES_MAX)
        return false;
    memcpy(ret_digest, status->image_id.data, status->image_id.size_bytes);
    ret_digest[status->image_id.size_bytes] = '\0';
    return image_digest_is_valid(ret_digest);
}

static bool is_prefetched(struct image_store *store, const struct image_reference *reference)
{
    struct image_known known;
    return image_store_has(store, reference, &known) && known.is_prefetched;
}

static void note_digest(struct search *search, const struct wire_assignment *assignment)
{
    struct image_reference image = {.name = ""};
    bool older = search->digest[0] == '\0' || assignment->created_wall_ms < search->created_wall_ms;
    if (assignment->template_hash != search->own->template_hash ||
        assignment->mutation != search->own->mutation || assignment->images_hash != 0 || !older ||
        ARRAY_EQUAL(assignment->pod_uid, search->own->pod_uid) ||
        !running_image_digest(assignment, search->container, image.digest) ||
        (search->prefetched_in != NULL && !is_prefetched(search->prefetched_in, &image)))
        return;
    memcpy(search->digest, image.digest, sizeof(image.digest));
    search->created_wall_ms = assignment->created_wall_ms;
}

static void search_history(const struct agent *agent, const struct search *search)
{
    const struct wire_assignment *own = search->own;
    struct model_key workload, revision;
    struct model_owner owners[MODEL_OWNERS_MAX];
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(text, "%.*s", BYTES_ARGS(own->workload_key));
    if (!model_key_parse(text, &workload) ||
        !model_revision_key(&workload, own->template_hash, &revision))
        return;
    const struct store_object *object = core_get(agent->core, model_key_format(&revision, text));
    if (object == NULL || model_owners_of(object->body, owners) == 0 ||
        !ARRAY_EQUAL(owners[0].uid, own->slot.workload_uid))
        return;
    json_auto_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    const struct bytes digest = model_revision_image(json, search->container);
    if (digest.size_bytes < IMAGE_DIGEST_BYTES_MAX) {
        memcpy(search->digest, digest.data, digest.size_bytes);
        search->digest[digest.size_bytes] = '\0';
    }
}

void pinned_image_digest(const struct agent *agent, const struct agent_pod *pod,
                         const char *container, char ret_digest[static IMAGE_DIGEST_BYTES_MAX])
{
    const struct wire_assignment *found = core_assignment_of_pod(agent->core, pod->uid);
    ret_digest[0] = '\0';
    /* With images of its own, it follows no other pod. */
    if (found == NULL || found->images_hash != 0)
        return;
    const struct wire_assignment own = *found; /* Looking up a stale assignment overwrites it. */
    struct search search = {.own = &own, .container = container, .digest = ret_digest};
    STORE_ASSIGNMENTS_FOREACH (other, core_store(agent->core),
                               .workload_uid = own.slot.workload_uid)
        note_digest(&search, other);
    if (ret_digest[0] == '\0' && own.mutation == 0)
        search_history(agent, &search);
    /* The record of a failed node can outlast its pods by weeks. It must not pin the tag for that
     * long, so it counts only until a pod has used the image that was prefetched for it. */
    search.prefetched_in = agent->image_store;
    if (ret_digest[0] == '\0')
        STORE_ASSIGNMENTS_FOREACH (other, core_store(agent->core),
                                   .workload_uid = own.slot.workload_uid, .is_stale = true)
            note_digest(&search, other);
    if (!image_digest_is_valid(ret_digest))
        ret_digest[0] = '\0';
}
