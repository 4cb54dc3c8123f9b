#include "pinned_digest.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "pods/pod_table.h"

struct search {
    const struct wire_assignment *own;
    const char *container;
    char *digest;
    uint64_t created_wall_ms;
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

static bool visit_assignment(void *context, const struct wire_assignment *assignment)
{
    struct search *search = context;
    const struct wire_container_status *status = find_container(assignment, search->container);
    bool older = search->digest[0] == '\0' || assignment->created_wall_ms < search->created_wall_ms;
    char id[IMAGE_DIGEST_BYTES_MAX];
    if (assignment->template_hash != search->own->template_hash || status == NULL || !older ||
        memcmp(assignment->pod_uid, search->own->pod_uid, sizeof(assignment->pod_uid)) == 0 ||
        status->image_id.size_bytes == 0 || status->image_id.size_bytes >= sizeof(id))
        return true;
    memcpy(id, status->image_id.data, status->image_id.size_bytes);
    id[status->image_id.size_bytes] = '\0';
    if (!image_digest_is_valid(id))
        return true; /* The container has not started yet. */
    memcpy(search->digest, id, sizeof(id));
    search->created_wall_ms = assignment->created_wall_ms;
    return true;
}

static void search_history(const struct agent *agent, const struct search *search)
{
    const struct wire_assignment *own = search->own;
    struct model_key workload, revision;
    struct core_object object;
    struct model_owner owners[MODEL_OWNERS_MAX];
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%.*s", (int)own->workload_key.size_bytes,
                   (const char *)own->workload_key.data);
    if (!model_key_parse(text, &workload) ||
        !model_revision_key(&workload, own->template_hash, &revision) ||
        !core_object(agent->core, model_key_format(&revision, text), &object) ||
        model_owners_of(object.body, owners) == 0 ||
        memcmp(owners[0].uid, own->slot.workload_uid, sizeof(owners[0].uid)) != 0)
        return;
    json_t *json = model_stored_parse(object.body.data, object.body.size_bytes);
    const struct bytes digest = model_revision_image(json, search->container);
    if (digest.size_bytes < IMAGE_DIGEST_BYTES_MAX) {
        memcpy(search->digest, digest.data, digest.size_bytes);
        search->digest[digest.size_bytes] = '\0';
    }
    json_decref(json);
}

void pinned_image_digest(const struct agent *agent, const struct agent_pod *pod,
                         const char *container, char ret_digest[static IMAGE_DIGEST_BYTES_MAX])
{
    struct search search = {.own = core_assignment_of_pod(agent->core, pod->uid),
                            .container = container,
                            .digest = ret_digest};
    ret_digest[0] = '\0';
    if (search.own == NULL)
        return;
    core_each_assignment_of(agent->core, search.own->slot.workload_uid, visit_assignment, &search);
    if (ret_digest[0] == '\0')
        search_history(agent, &search);
    if (!image_digest_is_valid(ret_digest))
        ret_digest[0] = '\0';
}
