#include "twin.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "spec/owner.h"
#include "spec/revision.h"
#include "spec/stored.h"

struct search {
    const struct wire_claim *own;
    const char *container;
    char *digest;
    uint64_t created_wall_ms;
};

static const struct wire_container_status *find_container(const struct wire_claim *claim,
                                                          const char *name)
{
    size_t size_bytes = strlen(name);
    for (size_t i = 0; i < claim->containers_count; i++)
        if (claim->containers[i].name.size_bytes == size_bytes &&
            memcmp(claim->containers[i].name.data, name, size_bytes) == 0)
            return &claim->containers[i];
    return NULL;
}

static bool look_at(void *context, const struct wire_claim *claim)
{
    struct search *search = context;
    const struct wire_container_status *status = find_container(claim, search->container);
    bool older = search->digest[0] == '\0' || claim->created_wall_ms < search->created_wall_ms;
    char id[IMAGE_DIGEST_BYTES_MAX];
    if (claim->template_hash != search->own->template_hash || status == NULL || !older ||
        memcmp(claim->pod_uid, search->own->pod_uid, sizeof(claim->pod_uid)) == 0 ||
        status->image_id.size_bytes == 0 || status->image_id.size_bytes >= sizeof(id))
        return true;
    memcpy(id, status->image_id.data, status->image_id.size_bytes);
    id[status->image_id.size_bytes] = '\0';
    if (!image_digest_is_valid(id))
        return true; /* The container has not started yet. */
    memcpy(search->digest, id, sizeof(id));
    search->created_wall_ms = claim->created_wall_ms;
    return true;
}

static void look_into_history(const struct agent *agent, const struct search *search)
{
    const struct wire_claim *own = search->own;
    struct spec_key workload, revision;
    struct brain_object object;
    struct spec_owner owners[SPEC_OWNERS_MAX];
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%.*s", (int)own->workload_key.size_bytes,
                   (const char *)own->workload_key.data);
    if (!spec_key_parse(text, &workload) ||
        !spec_revision_key(&workload, own->template_hash, &revision) ||
        !brain_object(agent->brain, spec_key_format(&revision, text), &object) ||
        spec_owners_of(object.body, owners) == 0 ||
        memcmp(owners[0].uid, own->slot.workload_uid, sizeof(owners[0].uid)) != 0)
        return;
    json_t *json = spec_stored_parse(object.body.data, object.body.size_bytes);
    const struct bytes digest = spec_revision_image(json, search->container);
    if (digest.size_bytes < IMAGE_DIGEST_BYTES_MAX) {
        memcpy(search->digest, digest.data, digest.size_bytes);
        search->digest[digest.size_bytes] = '\0';
    }
    json_decref(json);
}

void twin_image(const struct agent *agent, const struct agent_pod *pod, const char *container,
                char ret_digest[static IMAGE_DIGEST_BYTES_MAX])
{
    struct search search = {.own = brain_claim_of_pod(agent->brain, pod->uid),
                            .container = container,
                            .digest = ret_digest};
    ret_digest[0] = '\0';
    if (search.own == NULL)
        return;
    brain_each_claim_of(agent->brain, search.own->slot.workload_uid, look_at, &search);
    if (ret_digest[0] == '\0')
        look_into_history(agent, &search);
    if (!image_digest_is_valid(ret_digest))
        ret_digest[0] = '\0';
}
