/* Publishes this node's CSI drivers, and tells the core which of their volumes are mounted. The
 * controllers read the CSINode to place pods only where their driver runs. */
#include "src/agent/csi_node_and_unmounts.h"

#include <string.h>

#include "base/bytes.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "csi/csi.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/kubernetes.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/network/pod_network.h"
#include "src/agent/pods/csi_volumes.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/pvc.h"

#define CSI_REVIEW_MS 2000
/* The kubelet republishes whenever it syncs a pod, which is about as often. */
#define REPUBLISH_MS 60000
/* A driver that restarts within this time stays in the CSINode, so that pods still come here. */
#define DRIVER_ABSENCE_MS_MAX 60000

struct csi_node {
    uv_timer_t timer;
    char owner[PODNET_NAME_BYTES_MAX]; /* Does not depend on how the data directory is spelled. */
    json_t *absences; /* By the name of a driver in the CSINode: since when it is missing. */
    json_t *mounts;   /* What the core was last told: [size, is_network] by PersistentVolume. */
    json_t *warnings; /* By PVC: the failure of its expansion that was last reported. */
    boot_ms_t republished_boot_ms;
    bool is_writing; /* The CSINode has been submitted. */
};

/* ---- The CSINode */

static json_t *entry_of_driver(const json_t *driver)
{
    json_t *entry = json_pack("{s:O, s:O}", "name", field_at(driver, "name"), "nodeID",
                              field_at(driver, "nodeID"));
    JSON_OBJECT_FOREACH (key, value, field_at(driver, "topology"))
        json_append_to(entry, "topologyKeys", json_string(key));
    if (field_number(driver, "maxVolumes", 0) > 0)
        json_object_set_new(entry, "allocatable",
                            json_pack("{s:O}", "count", field_at(driver, "maxVolumes")));
    return entry;
}

static int compare_entries(const json_t *a, const json_t *b)
{
    return strcmp(field_text(a, "name"), field_text(b, "name"));
}

/* Returns the registered drivers, and those of `stored` that may only be restarting. */
static json_t *list_entries(struct agent *agent, const struct kube_csi_node *stored)
{
    struct csi_node *node = agent->csi_node;
    const int64_t now_boot_ms = (int64_t)agent_now().boot_ms;
    json_auto_t *drivers = csi_list_drivers(agent->csi), *before = node->absences;
    json_t *entries = json_array();
    node->absences = json_object();
    JSON_ARRAY_FOREACH (driver, drivers) {
        json_t *entry = entry_of_driver(driver);
        json_list_sort(field_at(entry, "topologyKeys"), json_compare_texts);
        json_array_append_new(entries, entry);
    }
    KUBE_FOREACH (entry, stored->spec->drivers) {
        const char *name = entry->name;
        const json_t *known = json_object_get(before, name);
        const int64_t since_boot_ms = known != NULL ? json_integer_value(known) : now_boot_ms;
        if (field_find(drivers, "name", name) != NULL)
            continue;
        json_object_set_new(node->absences, name, json_integer(since_boot_ms));
        if (now_boot_ms - since_boot_ms < DRIVER_ABSENCE_MS_MAX)
            json_array_append_new(entries, slice_parse(entry->json));
    }
    json_list_sort(entries, compare_entries);
    return entries;
}

static void on_node_written(void *user, enum error_code code, const char *message,
                            struct bytes object)
{
    struct agent *agent = user;
    if (code != ERROR_NONE)
        agent_warn("cannot update this node's CSINode: %s", message);
    if (agent->csi_node != NULL)
        agent->csi_node->is_writing = false;
}

static void write_node(struct agent *agent, const char *key, const struct kube_csi_node *stored,
                       json_t *entries)
{
    struct error error = ERROR_INIT;
    MEM_AUTO char *text = NULL;
    size_t size_bytes = 0;
    json_auto_t *node = json_pack("{s:s, s:s, s:o, s:{s:O}}", "apiVersion", "storage.k8s.io/v1",
                                  "kind", "CSINode", "metadata",
                                  stored->is_set ? slice_parse(stored->metadata->json)
                                                 : json_pack("{s:s}", "name", agent->name),
                                  "spec", "drivers", entries);
    if (model_canonicalize(node, &text, &size_bytes, &error) < 0) {
        on_node_written(agent, error.code, error.message, (struct bytes){.data = NULL});
        return;
    }
    agent->csi_node->is_writing = true;
    host_submit(
        agent,
        &(struct core_request){.verb = CORE_APPLY, .key = key, .body = bytes_of_string(text)},
        on_node_written, agent);
}

/* A node that never had a driver has no CSINode. */
static void reconcile_node(struct agent *agent)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (agent->csi_node->is_writing || !model_key_set(&key, MODEL_KIND_CSINODE, "", agent->name))
        return;
    const struct kube_csi_node *stored =
        KUBE_OF(csi_node, core_get(agent->core, model_key_format(&key, text)));
    json_auto_t *entries = list_entries(agent, stored);
    json_auto_t *listed = json_array();
    KUBE_FOREACH (entry, stored->spec->drivers)
        json_array_append_new(listed, slice_parse(entry->json));
    if (!json_equal(entries, listed))
        write_node(agent, text, stored, entries);
}

/* ---- Volumes */

static void list_mount(void *context, const struct csi_volume_state *volume)
{
    if (volume->claim[0] != '\0')
        json_object_set_new(
            context, volume->name,
            json_pack("[I, b]", (json_int_t)volume->expanded_bytes, (int)volume->is_network));
}

static void report_mounts(struct agent *agent)
{
    json_auto_t *before = agent->csi_node->mounts;
    json_t *states = agent->csi_node->mounts = json_object();
    size_t count = 0;
    csi_each_volume(agent->csi, list_mount, states);
    if (json_equal(before, states))
        return;
    MEM_AUTO struct volume_mount *mounts =
        MEM_NEW_ARRAY(struct volume_mount, json_object_size(states) + 1);
    JSON_OBJECT_FOREACH (name, state, states)
        mounts[count++] =
            (struct volume_mount){name, (uint64_t)json_integer_value(json_array_get(state, 0)),
                                  json_is_true(json_array_get(state, 1))};
    const struct volume_event event = {
        .kind = VOLUME_MOUNTS_LISTED, .mounts = mounts, .mounts_count = count};
    agent_step(agent, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

struct csi_review {
    struct agent *agent;
    json_t *warnings;
    struct error problem; /* Of the first volume that cannot be unmounted. */
};

static void review_csi_volume(void *context, const struct csi_volume_state *volume)
{
    struct csi_review *pass = context;
    struct error error = ERROR_INIT;
    if (!volume->is_needed && pass->problem.message[0] == '\0')
        error_set(&pass->problem, ERROR_UNAVAILABLE, "%s", volume->problem);
    if (!volume->is_needed || volume->claim[0] == '\0' ||
        json_object_get(pass->warnings, volume->claim) != NULL)
        return;
    const char *warning = csi_volumes_expand(pass->agent, volume->claim, &error) < 0
                              ? error.message
                              : volume->problem;
    const json_t *last = json_object_get(pass->agent->csi_node->warnings, volume->claim);
    if (warning[0] != '\0' && !string_equal(warning, json_text(last)))
        pvc_warn(pass->agent, volume->claim, "VolumeResizeFailed", warning);
    json_object_set_new(pass->warnings, volume->claim, json_string(warning));
}

static void on_csi_review(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct csi_node *node = agent->csi_node;
    struct csi_review pass = {agent, json_object(), ERROR_INIT};
    reconcile_node(agent);
    csi_each_volume(agent->csi, review_csi_volume, &pass);
    agent_problem(agent, "VolumeNotUnmounted", PROBLEM_WARNING, pass.problem.message);
    json_decref(node->warnings);
    node->warnings = pass.warnings;
    if (!csi_has_volumes(agent->csi) ||
        agent_now().boot_ms - node->republished_boot_ms < REPUBLISH_MS)
        return;
    node->republished_boot_ms = agent_now().boot_ms;
    csi_volumes_republish(agent);
}

/* ---- Callbacks */

static int on_csi_register(void *user, const json_t *driver, struct error *error)
{
    struct agent *agent = user;
    if (agent->closing)
        return error_set(error, ERROR_UNAVAILABLE, "the agent is stopping");
    if (labels_add(agent, field_at(driver, "topology"), error) < 0)
        return error_prefix(error, "topology");
    agent_log("CSI driver %s has registered", field_text(driver, "name"));
    return 0;
}

static void on_csi_change(void *user)
{
    struct agent *agent = user;
    if (agent->closing)
        return;
    report_mounts(agent);
    reconcile_node(agent);
    agent_due(agent, WORK_WAITING_PODS);
}

static void on_csi_failure(void *user, const struct error *error)
{
    agent_warn("%s", error->message);
}

void csi_node_open(struct agent *agent, bool owns_kubelet_dir)
{
    struct error error = ERROR_INIT;
    struct csi_node *node = agent->csi_node = MEM_NEW(struct csi_node);
    network_name(agent->options->data_dir, node->owner);
    agent->csi = csi_open(&(struct csi_options){.loop = agent->loop,
                                                .dir = CSI_KUBELET_DIR,
                                                .owner = node->owner,
                                                .user = agent,
                                                .on_register = on_csi_register,
                                                .on_change = on_csi_change,
                                                .on_failure = on_csi_failure});
    if (owns_kubelet_dir && csi_serve(agent->csi, &error) < 0)
        agent_warn("CSI drivers cannot register with this agent: %s", error.message);
    csi_volumes_release(agent);
    report_mounts(agent);
    loop_timer_init(agent, &node->timer, agent);
    uv_timer_start(&node->timer, on_csi_review, CSI_REVIEW_MS, CSI_REVIEW_MS);
}

void csi_node_close(struct agent *agent)
{
    struct csi_node *node = agent->csi_node;
    struct csi *csi = agent->csi;
    if (node == NULL)
        return;
    agent->csi_node = NULL;
    agent->csi = NULL;
    json_decref(node->absences);
    json_decref(node->mounts);
    json_decref(node->warnings);
    uv_close((uv_handle_t *)&node->timer, loop_free_handle);
    csi_close(csi);
}
