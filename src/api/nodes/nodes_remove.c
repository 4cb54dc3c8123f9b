/* Deletes a Node, which removes a node that is not running from the cluster (docs/adr/0163). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/harm.h"
#include "model/object/volume_attachment.h"
#include "shoal/majority.h"
#include "src/api/admission/admit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/nodes/nodes.h"
#include "src/api/request/failures.h"
#include "src/api/request/pending.h"
#include "src/api/volumes/bindings.h"
#include "src/api/volumes/only_copy_check.h"
#include "src/api/write/delete.h"
#include "src/api/write/write.h"

/* What a name or an ID can stand for. A later value takes precedence. */
enum match { MATCH_NONE, MATCH_RUNNING, MATCH_EARLIER_IDENTITY, MATCH_DOWN };

struct removal_target {
    const char *text; /* A name or an ID. */
    enum match match;
    struct core_member member;
    uint64_t earlier_node; /* An identity that matches but is no Node any more, or 0. */
    char former_name[MODEL_NAME_CHARS_MAX + 1];
};

static bool is_running(const struct core_member *member)
{
    return member->self || member->status == CORE_MEMBER_ALIVE ||
           member->status == CORE_MEMBER_SUSPECT;
}

/* Finds the member to remove. Its replacement may be running under the same name already, so a
 * member that is down is preferred, even if it is not listed. */
static void consider_target(struct removal_target *target, const struct core_member *member,
                            bool is_listed)
{
    char id[17];
    TEXT_FORMAT(id, "%016" PRIx64, member->node);
    if (member->banned || (member->status == CORE_MEMBER_LEFT && !is_listed) ||
        (!bytes_equal_string(member->record->name, target->text) &&
         !string_equal(id, target->text)))
        return;
    const enum match match = is_running(member) ? MATCH_RUNNING
                             : is_listed        ? MATCH_DOWN
                                                : MATCH_EARLIER_IDENTITY;
    if (match == MATCH_EARLIER_IDENTITY)
        target->earlier_node = member->node;
    if (match > target->match) {
        target->match = match;
        target->member = *member;
    }
}

/* A node that has left, is banned, removed or forgotten is no Node, but a volume may still wait for
 * it. It then takes precedence over a running node with its name. */
static void consider_former(struct api *api, struct removal_target *target, uint64_t node,
                            const char *name)
{
    char id[17];
    struct core_member member;
    TEXT_FORMAT(id, "%016" PRIx64, node);
    if (node == 0 || (target->match > MATCH_RUNNING && node == target->member.node) ||
        (!string_equal(id, target->text) && !string_equal(name, target->text)) ||
        (core_member(api->host.core, node, &member) && is_running(&member) && !member.banned))
        return;
    target->earlier_node = node;
    if (target->match > MATCH_RUNNING)
        return;
    target->match = MATCH_EARLIER_IDENTITY;
    target->member = (struct core_member){.node = node, .status = CORE_MEMBER_LEFT};
    TEXT_COPY(target->former_name, name);
}

/* Returns the Node, or NULL if there is no such node. */
static json_t *find_removal_target(struct api *api, struct removal_target *target)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], name[MODEL_NAME_CHARS_MAX + 1], id[17];
    struct model_binding binding;
    CORE_MEMBERS_FOREACH (member, api->host.core)
        consider_target(target, member, core_member_is_listed(api->host.core, member));
    CORE_OBJECTS_FOREACH (pv, api->host.core,
                          model_key_prefix(&model_kind_persistentvolume, NULL, prefix))
        consider_former(api, target, model_volume_pinned_node(KUBE_OF(persistent_volume, pv), name),
                        name);
    CORE_OBJECTS_FOREACH (pvc, api->host.core,
                          model_key_prefix(&model_kind_persistentvolumeclaim, NULL, prefix))
        if (binding_find(api, pvc, &binding) && !binding.anywhere)
            consider_former(api, target, binding.node, binding.node_name);
    if (target->match == MATCH_NONE)
        return NULL;
    TEXT_FORMAT(id, "%016" PRIx64, target->member.node);
    return target->member.record != NULL
               ? nodes_present(api, &target->member)
               : json_pack("{s:s, s:s, s:{s:s, s:s}}", "apiVersion", "v1", "kind", "Node",
                           "metadata", "name", target->former_name, "uid", id);
}

/* Parses the DeleteOptions. A Node's UID is its ID and not a UUID, so the preconditions are checked
 * here. Sends an error response and returns false on failure. */
static bool read_removal_options(struct api_request *request, const json_t *node,
                                 struct core_request *core_request)
{
    static const char *const fields[] = {"uid", "resourceVersion"};
    struct delete_options options;
    json_auto_t *json = request->body.size_bytes > 0 ? body_document(request) : json_object();
    bool is_valid = json != NULL;
    for (size_t i = 0; is_valid && i < ARRAY_LENGTH(fields); i++) {
        const char *wanted = field_text(field_at(json, "preconditions"), fields[i]);
        is_valid = wanted[0] == '\0' ||
                   string_equal(wanted, field_text(field_at(node, "metadata"), fields[i]));
        if (!is_valid)
            respond_failure(request, 409, "Conflict", NULL,
                            "precondition failed: the node's %s is not \"%.40s\"", fields[i],
                            wanted);
    }
    json_object_del(json, "preconditions");
    is_valid = is_valid && delete_options_read(request, &model_kind_node, json, &options) &&
               write_parse_options(request, core_request);
    core_request->dry_run = is_valid && (core_request->dry_run || options.dry_run);
    return is_valid;
}

static void submit_removal(struct api_request *request, json_t *node, uint64_t id,
                           struct core_request *core_request, json_t *causes)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    const char *name = field_text(node, "metadata.name");
    json_t *status = delete_status_of(&model_kind_node, json_incref(node));
    json_object_set(json_object_get(status, "details"), "causes", causes);
    if (core_request->dry_run) {
        respond_json(request, 200, status);
        return;
    }
    json_auto_t *record = json_pack("{s:s, s:s}", "name", name, "by", request->api->host.node_name);
    char *body = json_dump_text(record, JSON_COMPACT | JSON_SORT_KEYS);
    core_request->key = core_removal_key(id, key);
    core_request->body = bytes_of_string(body != NULL ? body : "{}");
    access_log(request, "DELETE", request->path);
    pending_submit_json(request, core_request, status);
    free(body);
}

static void remove_member(struct api_request *request, const struct core_member *member,
                          const char *target, json_t *node, struct core_request *core_request)
{
    const char *name = field_text(node, "metadata.name");
    if (is_running(member)) {
        respond_failure(
            request, 409, "Conflict", NULL,
            "node %s is running: run `shoal node leave` on it, which moves its pods first. "
            "If it has just failed, try again when `shoal status` shows it as dead",
            name);
        return;
    }
    json_auto_t *causes = stranded_by_removal(request->api, member->node, name);
    const bool is_off = request_strict_flag(request, "nodeIsOff");
    struct error error = ERROR_INIT;
    /* A client shows what the removal loses before it takes over the vote. */
    if (!(is_off && core_request->dry_run) &&
        core_require_majority(request->api->host.core, &error) < 0)
        respond_with_error(request, &error);
    else if ((json_array_size(causes) > 0 && !request_strict_flag(request, "keepVolumes")) ||
             (field_find(causes, "reason", MODEL_CAUSE_PINNED) != NULL && !is_off))
        respond_failure(request, 409, "Conflict", NULL,
                        "%s. To remove the node anyway, run `shoal node remove %s`",
                        field_text(json_array_get(causes, 0), "message"), target);
    else
        submit_removal(request, node, member->node, core_request, causes);
}

/* After a reinstallation, the name stands for the earlier identity while the new one runs. If the
 * new one is silent too, it may only be partitioned. A confirmation that was meant for the earlier
 * one would then give its volumes a second writer. Sends an error response in that case. */
static bool is_unambiguous(struct api_request *request, const struct removal_target *target)
{
    if (target->match != MATCH_DOWN || target->earlier_node == 0)
        return true;
    respond_failure(request, 409, "Conflict", NULL,
                    "two nodes named %s are down: specify the earlier one by its ID %016" PRIx64
                    ", or the current one by %016" PRIx64,
                    target->text, target->earlier_node, target->member.node);
    return false;
}

bool nodes_remove(struct write *write)
{
    struct api_request *request = write->request;
    struct removal_target target = {.text = write->path.name};
    struct core_request core_request = {.verb = CORE_APPLY};
    json_t *node = find_removal_target(write->api, &target);
    if (node == NULL)
        respond_not_found(request, write->path.kind, write->path.name);
    else if (write_keep(&write->current, node) && is_unambiguous(request, &target) &&
             read_removal_options(request, write->current, &core_request) &&
             admit_objects(write, ADMISSION_MUTATE | ADMISSION_VALIDATE, &write->document,
                           write->current))
        remove_member(request, &target.member, target.text, write->current, &core_request);
    return false;
}
