/* The problems of PVCs: missing or failing replicas, restores in progress, and volumes that are not
 * shared. */
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "model/object/volume_policy.h"
#include "model/object/workspace.h"
#include "model/units/timestamp.h"
#include "shoal/volume_replicas.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

/* Allows for the time that an update takes to spread, and for small differences between clocks. */
#define SLACK_MS 2000

static const struct problem_type replication_failing = {
    "ReplicationFailing", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S, HINT_REPLICA_FAILING};
static const struct problem_type not_replicated = {"NotReplicated", PROBLEM_SEVERITY_WARNING,
                                                   HOLD_LONG_S, HINT_NOT_REPLICATED};
static const struct problem_type failover_withheld = {"FailoverWithheld", PROBLEM_SEVERITY_ERROR,
                                                      HOLD_NODE_S, HINT_FAILOVER_WITHHELD};
/* People must hear of a failover, but there is nothing left to repair. */
static const struct problem_type failed_over = {"FailedOver", PROBLEM_SEVERITY_NOTE, HOLD_NODE_S,
                                                HINT_FAILED_OVER};
static const struct problem_type newer_volume = {"NewerVolume", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                                 HINT_NEWER_VOLUME};
static const struct problem_type restoring = {"Restoring", PROBLEM_SEVERITY_NOTE, 0,
                                              HINT_RESTORING};
/* This may be intended, because the directory may exist on only that node. */
/* Nothing can be done about a missing copy in a cluster of one node. */
static const struct problem_type single_node = {"NotReplicated", PROBLEM_SEVERITY_NOTE, 0,
                                                HINT_SINGLE_NODE};

/* Appends what is wrong with the replica, if anything. */
static void describe_replica(const json_t *replication, const json_t *replica,
                             wall_ms_t now_wall_ms, struct buf *text)
{
    const char *node = field_text(replica, "node"), *error = field_text(replica, "error");
    const int64_t instant_ms = field_number(replica, "instantMs", 0);
    const int64_t age_ms = (int64_t)now_wall_ms - instant_ms;
    const int64_t interval_ms = field_number(replication, "intervalMs", 0);
    char age[TIMESTAMP_TEXT_BYTES_MAX], interval[TIMESTAMP_TEXT_BYTES_MAX];
    if (field_true(replica, "surplus"))
        return;
    if (instant_ms > 0 && age_ms - SLACK_MS > interval_ms)
        buf_printf(text, "its replica on %s is %s old, but should be at most %s old", node,
                   duration_format((uint64_t)age_ms, age),
                   duration_format((uint64_t)interval_ms, interval));
    else if (instant_ms <= 0 && error[0] != '\0')
        buf_printf(text, "its replica on %s has no usable data", node);
    if (text->size_bytes > 0 && (error[0] != '\0' || !field_true(replica, "nodeIsUp")))
        buf_printf(text, ": %s", field_true(replica, "nodeIsUp") ? error : "that node is down");
}

/* Returns the node with this name if it is down, and otherwise 0. */
static uint64_t find_down_node(struct problem_scan *scan, const char *name)
{
    uint64_t node = 0;
    if (scan->down_node == 0 || nodes_count_named(scan->api, name, false, &node) == 0)
        return 0;
    return node_is_down(scan->api, node) ? node : 0;
}

/* Returns true if a replica has data or a problem. */
static bool diagnose_replicas(struct problem_scan *scan, const json_t *status,
                              struct finding finding)
{
    const json_t *replication = json_object_get(status, "replication");
    const json_t *replicas = json_object_get(replication, "replicas");
    const uint64_t down_source = find_down_node(scan, field_text(status, "node"));
    bool is_settled = false;
    JSON_ARRAY_FOREACH (replica, replicas) {
        buf_auto_t message = BUF_INIT;
        describe_replica(replication, replica, scan_now_wall_ms(scan), &message);
        finding.message = buf_text(&message);
        finding.down_node =
            down_source != 0 ? down_source : find_down_node(scan, field_text(replica, "node"));
        finding.hint = finding.down_node != 0 ? HINT_REPLICA_NODE_DOWN : HINT_NONE;
        if (message.size_bytes > 0)
            scan_add(scan, &finding);
        is_settled = is_settled || message.size_bytes > 0 || field_at(replica, "instantMs") != NULL;
    }
    return is_settled;
}

/* Reports a PVC that needs an administrator to decide which copy it should use. */
static void diagnose_choice_of_copy(struct problem_scan *scan, const struct store_object *object,
                                    const json_t *replicas, struct finding finding)
{
    buf_auto_t message = BUF_INIT;
    bool has_orphan = core_volume_has_newer_orphan(scan->api->host.core, object, &message);
    for (size_t i = 0; i < json_array_size(replicas) && message.size_bytes == 0; i++) {
        const json_t *replica = json_array_get(replicas, i);
        if (field_true(replica, "nodeIsUp") && field_at(replica, "withheld") != NULL)
            model_replica_explain_withheld(object->key, field_text(replica, "withheld"), &message);
    }
    finding.type = has_orphan ? &newer_volume : &failover_withheld;
    finding.message = buf_text(&message);
    if (message.size_bytes > 0)
        scan_add(scan, &finding);
}

/* This does not follow from the failure of a node, whose alert would hide it. */
static void diagnose_failover(struct problem_scan *scan, const json_t *last, struct finding finding)
{
    KUBE_LOCAL_TREE(volume_failover, record, last);
    const struct model_failover failover = model_failover_decode(record);
    buf_auto_t message = BUF_INIT;
    if (!model_failover_is_recent(&failover, scan_now_wall_ms(scan)))
        return;
    model_failover_describe(&failover, field_text(last, "node"), &message);
    finding.type = &failed_over;
    finding.occurrence = failover.epoch;
    finding.message = buf_text(&message);
    scan_add(scan, &finding);
}

/* Each `shoal run` has one, whose files are a copy or are on their way back. */
static bool is_run_workspace(const json_t *pvc)
{
    return string_has_prefix(field_text(pvc, "metadata.name"), MODEL_WORKSPACE_VOLUME "-") &&
           json_object_get(field_at(pvc, "metadata.labels"), "job-name") != NULL;
}

/* Returns true for a volume that Shoal could replicate, and that is not itself a snapshot. */
static bool needs_copy(const json_t *pvc)
{
    return field_text(pvc, "status.shoal.node")[0] != '\0' && !is_run_workspace(pvc) &&
           string_has_prefix(field_text(pvc, "spec.volumeName"), "pvc-") &&
           json_object_get(field_at(pvc, "metadata.annotations"), MODEL_VOLUME_REPLICAS) == NULL &&
           json_object_get(field_at(pvc, "metadata.labels"), MODEL_LABEL_SNAPSHOT_OF) == NULL;
}

static void diagnose_copies(struct problem_scan *scan, const struct store_object *object,
                            const json_t *pvc, struct finding base)
{
    const json_t *replication = field_at(pvc, "status.shoal.replication");
    const bool is_alone = scan->nodes_count < 2;
    diagnose_choice_of_copy(scan, object, json_object_get(replication, "replicas"), base);
    diagnose_failover(scan, json_object_get(replication, "lastFailover"), base);
    base.type = &replication_failing;
    bool is_settled = diagnose_replicas(scan, field_at(pvc, "status.shoal"), base);
    if (field_at(replication, "problem") != NULL) {
        base.message = field_text(replication, "problem");
        base.hint = HINT_REPLICA_NO_NODE;
        base.down_node = scan_outage_after(scan, object);
    } else if (!is_settled && field_number(replication, "wanted", 0) > 0) {
        base.message = "its first replica is not complete yet";
        base.hint = HINT_REPLICA_PENDING;
        base.is_routine = true;
    } else if (replication == NULL && needs_copy(pvc)) {
        base.type = &not_replicated;
        base.message = is_alone ? "its data has no replica, because the cluster has one node"
                                : "its data has no replica on another node";
    }
    if (is_alone) {
        base.type = &single_node;
        base.hint = HINT_NONE;
    }
    if (base.message != NULL)
        scan_add(scan, &base);
}

/* ---- Restores */

static bool find_restored(const struct core *core, const char *prefix, const char *uid,
                          struct model_key *ret_key)
{
    char text[MODEL_UID_TEXT_BYTES];
    CORE_OBJECTS_FOREACH (pvc, core, prefix)
        if (string_equal(model_uid_format(pvc->uid, text), uid))
            return model_key_parse(pvc->key, ret_key);
    return false;
}

/* Returns true if the PVC is receiving the data of a restore, for itself or for another PVC. */
static bool diagnose_restore(struct problem_scan *scan, const json_t *pvc, struct finding finding)
{
    const json_t *labels = field_at(pvc, "metadata.labels");
    const char *uid = json_string_value(json_object_get(labels, MODEL_LABEL_RESTORE_OF));
    struct model_key key;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], age[TIMESTAMP_TEXT_BYTES_MAX];
    buf_auto_t message = BUF_INIT;
    if (uid != NULL &&
        find_restored(scan->api->host.core,
                      model_key_prefix(finding.kind, finding.namespace_name, prefix), uid, &key)) {
        TEXT_FORMAT(prefix, "pvc/%s in %s", key.name, finding.namespace_name);
        finding.other = finding.name;
        finding.name = key.name;
        finding.label = prefix;
    } else if (json_object_get(field_at(pvc, "metadata.annotations"), MODEL_ANNOTATION_ADOPTING) !=
                   NULL &&
               model_claim_awaits_data(pvc)) {
        finding.hint = HINT_ADOPTING;
    } else {
        return false;
    }
    buf_printf(&message, "a restore has been in progress for %s",
               timestamp_format_age(field_text(pvc, "metadata.creationTimestamp"),
                                    scan_now_wall_ms(scan), age));
    finding.type = &restoring;
    finding.message = buf_text(&message);
    scan_add(scan, &finding);
    return true;
}

void diagnose_pvc(struct problem_scan *scan, const struct store_object *object, struct finding base)
{
    json_auto_t *pvc = present_object(scan->api, object, base.kind);
    char label[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(label, "pvc/%s in %s", base.name, base.namespace_name);
    base.label = label;
    diagnose_driver(scan, pvc, base);
    if (!diagnose_restore(scan, pvc, base))
        diagnose_copies(scan, object, pvc, base);
}
