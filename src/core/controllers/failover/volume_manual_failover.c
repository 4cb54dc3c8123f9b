/* Handles `shoal volume failover`: describes what a failover would do, starts it, and reports its
 * progress. The client repeats its request with the plan that the administrator confirmed, and the
 * request fails if the volume has changed since. volume_failover.c does the work. */
#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* A request lapses unless the client repeats it within this time. */
#define REQUEST_MS 5000

static const char *name_of(const struct group_volume *volume)
{
    return model_key_name(volume->key);
}

static struct volume_group *find_group(struct control *control, const struct control_view *view,
                                       const char *claim_key, struct error *error)
{
    struct volume_group *group = group_find(control, view, claim_key);
    if (group == NULL)
        error_set(error, ERROR_CONFLICT, "the PVC has no volume that can be replicated");
    return group;
}

/* Rejects a failover away from a node that is up, because a move would lose no data. There are two
 * exceptions: the node has not finished promoting its own replica, or it is unhealthy and lets its
 * lease expire. */
static int check_nodes(const struct control_view *view, const struct volume_group *group,
                       uint64_t to, struct error *error)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct model_binding *binding = &group->volumes[i].binding;
        const struct place_health health = node_health(view, binding->node);
        if (binding->node == to || binding->promoting || member_of(view, binding->node) == NULL ||
            (binding->leased && health.evacuates))
            continue;
        return error_set(error, ERROR_CONFLICT,
                         "node %s, which has the data of PVC %.100s, is up: %s", binding->node_name,
                         name_of(&group->volumes[i]),
                         health.fault >= NODE_STATE_DISK_FAILED
                             ? "its disk has failed, but it has not given up the volume. Try again "
                               "in half a minute, or turn that node off first"
                             : "`shoal volume move` moves it without losing anything. If the data "
                               "is lost there, turn that node off first");
    }
    return 0;
}

/* Rejects a failover while some node has an orphaned copy of the volume from a later revision than
 * the binding. Adopting that copy keeps writes that any replica would lose. */
static int check_orphans(const struct control_view *view, const struct volume_group *group,
                         struct error *error)
{
    buf_auto_t advice = BUF_INIT;
    int result = 0;
    for (size_t i = 0; i < group->count && result == 0; i++)
        if (control_volume_has_newer_orphan(view, group->volumes[i].key, &advice))
            result = error_set(error, ERROR_CONFLICT, "%s", buf_text(&advice));
    return result;
}

static json_t *describe(const struct control_view *view, const struct volume_group *group,
                        const struct failover_choice *choice)
{
    char id[17];
    buf_auto_t name = BUF_INIT, newer = BUF_INIT;
    json_t *claims = json_array();
    for (size_t i = 0; i < group->count; i++) {
        const struct group_volume *volume = &group->volumes[i];
        struct model_replica replica;
        if (volume->binding.node != choice->node &&
            group_replica(view->store, volume, choice->node, &replica))
            json_array_append_new(
                claims,
                json_pack("{s:s, s:s, s:I, s:b, s:I, s:b, s:b}", "name", name_of(volume), "from",
                          volume->binding.node_name, "epoch", (json_int_t)volume->binding.epoch,
                          "fenced", volume->binding.leased || volume->binding.promoting,
                          "instantMs", (json_int_t)replica.instant_wall_ms, "replaced",
                          model_binding_has_replaced(&volume->binding, replica.epoch), "uncertain",
                          !model_replica_source_is_current(replica.source, replica.epoch,
                                                           &volume->binding)));
    }
    TEXT_FORMAT(id, "%016" PRIx64, choice->node);
    why_name_node(view, choice->node, &name);
    if (choice->newer_node != 0)
        why_name_node(view, choice->newer_node, &newer);
    const char *warning = group->obstacle[0] != '\0' ? group->obstacle
                          : !choice->fits            ? choice->reason.text
                                                     : NULL;
    return json_pack("{s:s, s:s, s:I, s:o, s:s*, s:s*}", "node", id, "nodeName", buf_text(&name),
                     "nowMs", (json_int_t)view->now.wall_ms, "claims", claims, "unfit", warning,
                     "newer", choice->newer_node != 0 ? buf_text(&newer) : NULL);
}

json_t *control_failover_plan(struct control *control, const struct control_view *view,
                              const char *claim_key, uint64_t node, struct error *error)
{
    struct volume_group *group = find_group(control, view, claim_key, error);
    struct failover_choice choice;
    json_t *plan = NULL;
    if (group == NULL)
        return NULL;
    failover_choose(control, view, group, node, &choice);
    int result =
        check_orphans(view, group, error) < 0 ? -1 : check_nodes(view, group, choice.node, error);
    if (result == 0 && choice.node == 0)
        error_set(error, ERROR_CONFLICT, "%s a complete replica of %s; see `shoal volume list`",
                  node != 0 ? "that node does not have" : "no node that is up has",
                  group->count > 1 ? "each PVC that the pod mounts" : "the PVC");
    else if (result == 0)
        plan = describe(view, group, &choice);
    group_free(group);
    return plan;
}

/* Checks that the plan still describes a volume that is on another node. */
static int check_claim(const struct control *control, const struct group_volume *volume,
                       const struct kube_failover_plan_claim *claim, bool node_is_off,
                       struct error *error)
{
    const struct model_binding *binding = &volume->binding;
    const struct tracked_volume *tracked = tracked_find(control, volume->key, binding->claim_uid);
    if (claim == NULL || !claim->has_epoch || claim->epoch != binding->epoch ||
        !string_equal(claim->from, binding->node_name))
        return error_set(
            error, ERROR_CONFLICT,
            "PVC %.100s has changed meanwhile and is on node %s; run the command again",
            name_of(volume), binding->node_name);
    if (!binding->leased && !binding->promoting && !node_is_off)
        return error_set(
            error, ERROR_CONFLICT,
            "PVC %.100s has no lease, so its pod may still be running on node %s: power "
            "it off, and run `shoal node remove %s`",
            name_of(volume), binding->node_name, binding->node_name);
    if (tracked == NULL || !tracked->replica.exists || tracked->replica.is_damaged)
        return error_set(error, ERROR_CONFLICT,
                         "the replica of PVC %.100s is missing or damaged; see `shoal volume list`",
                         name_of(volume));
    return 0;
}

static int check_request(const struct control *control, const struct control_view *view,
                         const struct volume_group *group, const struct kube_failover_plan *plan,
                         bool node_is_off, struct error *error)
{
    bool has_begun = false;
    for (size_t i = 0; i < group->count; i++) {
        const struct group_volume *volume = &group->volumes[i];
        const struct kube_failover_plan_claim *claim =
            KUBE_FIND(plan->claims, name, name_of(volume));
        if (volume->binding.node == control->config.node)
            has_begun = has_begun || claim != NULL;
        else if (check_claim(control, volume, claim, node_is_off, error) < 0)
            return -1;
    }
    return has_begun ? 0 : check_nodes(view, group, control->config.node, error);
}

/* Returns the group of a valid request, or NULL. */
static struct volume_group *find_requested(struct control *control, const struct control_view *view,
                                           const struct volume_event *request, struct error *error)
{
    KUBE_LOCAL_TREE(failover_plan, plan, request->plan);
    struct volume_group *group = find_group(control, view, request->claim_key, error);
    if (group == NULL ||
        check_request(control, view, group, plan, request->node_is_off, error) == 0)
        return group;
    group_free(group);
    return NULL;
}

uint64_t failover_confirmed_node(const struct control *control, const struct control_view *view,
                                 const struct volume_group *group)
{
    uint64_t node = 0;
    for (size_t i = 0; i < group->count; i++) {
        const uint64_t holder = group->volumes[i].binding.node;
        if (holder == control->config.node)
            continue;
        if (node != 0 && node != holder)
            return 0;
        node = holder;
    }
    return node != 0 && node_find(view, node).is_declared_off ? node : 0;
}

void failover_take_request(struct control *control, const struct control_view *view,
                           const struct volume_event *request)
{
    /* An invalid request is ignored here. The client gets the error from
     * `control_failover_progress`. */
    struct error ignored = ERROR_INIT;
    struct volume_group *group = find_requested(control, view, request, &ignored);
    KUBE_LOCAL_TREE(failover_plan, plan, request->plan);
    for (size_t i = 0; group != NULL && i < group->count; i++) {
        const struct group_volume *member = &group->volumes[i];
        const struct model_binding *binding = &member->binding;
        if (binding->node == control->config.node && !binding->promoting)
            continue;
        struct tracked_volume *volume = tracked_ensure(control, member->key, binding->claim_uid);
        const struct kube_failover_plan_claim *claim =
            KUBE_FIND(plan->claims, name, name_of(member));
        if (binding->node != control->config.node) {
            volume->requested_until_boot_ms = view->now.boot_ms + REQUEST_MS;
            volume->promised_wall_ms = claim != NULL ? (wall_ms_t)claim->instant_ms : 0;
            const bool is_off = request->node_is_off &&
                                (!binding->leased ||
                                 binding->node == failover_confirmed_node(control, view, group));
            volume->off_node = is_off ? binding->node : 0;
        }
    }
    group_free(group);
}

json_t *control_failover_progress(struct control *control, const struct control_view *view,
                                  const struct volume_event *request, struct error *error)
{
    struct volume_group *group = find_requested(control, view, request, error);
    const char *waits_for = NULL;
    if (group == NULL)
        return NULL;
    for (size_t i = 0; i < group->count; i++) {
        const struct group_volume *member = &group->volumes[i];
        const struct model_binding *binding = &member->binding;
        const struct tracked_volume *volume =
            tracked_find(control, member->key, binding->claim_uid);
        if (binding->node == control->config.node && !binding->promoting)
            continue;
        if (volume != NULL && binding->promoting && volume->replica.error[0] != '\0')
            waits_for = volume->replica.error;
        else if (waits_for == NULL)
            waits_for = volume != NULL && volume->waits_for != NULL ? volume->waits_for
                                                                    : "the failover is starting";
    }
    group_free(group);
    return json_pack("{s:b, s:s*}", "done", waits_for == NULL, "waitsFor", waits_for);
}
