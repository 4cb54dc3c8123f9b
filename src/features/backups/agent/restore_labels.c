#include "src/features/backups/agent/restore_labels.h"

#include <stdio.h>

#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/kube/shoal.h"
#include "model/object/backup_entry.h"
#include "model/validation/node.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/state/submit.h"

#define LABELS_AGE_MS_MAX (MODEL_BACKUP_NODE_DAYS_MAX * INT64_C(86400000))

static void take_labels(struct agent *agent, const json_t *saved)
{
    struct error error = ERROR_INIT;
    struct core_member self;
    buf_auto_t kept = BUF_INIT;
    if (!core_member(agent->core, agent->identity.id, &self))
        return;
    json_auto_t *node = labels_describe(self.record);
    bool has_changed = model_entry_merge_node(node, saved, false, &kept);
    if (kept.size_bytes > 0)
        agent_warn("these labels and taints differ from those in the restored backup: %s",
                   buf_text(&kept));
    if (model_node_check_edits(node, &error) < 0) {
        agent_warn("cannot restore the labels and taints of this node: %s", error.message);
    } else if (has_changed) {
        agent_log_at(AGENT_INFO, "restored the labels and taints of this node from a backup");
        labels_set(agent, node);
    }
}

/* After a failure, the next call deletes the object. */
static void on_labels_deleted(void *user, enum error_code code, const char *message,
                              struct bytes object)
{
}

void restore_labels(struct agent *agent)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, MODEL_BACKUP_NODE_PREFIX "%s", agent->name);
    const struct store_object *object = core_get(agent->core, key);
    if (object == NULL)
        return;
    json_auto_t *saved = model_body_parse(object->body);
    if (KUBE_OF(restored_node, object)->time > (int64_t)agent_now().wall_ms - LABELS_AGE_MS_MAX)
        take_labels(agent, saved);
    host_submit(agent, &(struct core_request){.verb = CORE_DELETE, .key = key}, on_labels_deleted,
                NULL);
}
