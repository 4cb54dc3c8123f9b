/* The `--csi` mode. Workloads use volumes of the drivers in csi_driver.c, first during random
 * faults and then during one mishap at a time. Invariant 234: their pods run again after each, a
 * volume grows on request, and deleting everything leaves no volume and no attachment. */
#include "tests/sim/src/workloads/csi.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_attachment.h"

#define CSI_SETTLE_MS (120000 + SIM_BACK_OFF_MS_MAX)
#define CSI_RESET_MS  25000 /* The end of an outage, after a register is lost. */
#define CSI_NODES_MAX 64

/* Only the volume's lease protects those of the Deployments. */
static const struct csi_volume csi_volumes[CSI_VOLUMES_COUNT] = {
    {"a", "deployments.apps/default/a", .needs_attacher = true},
    {"b", "deployments.apps/default/b", .is_network = true},
    {"c", "deployments.apps/default/c", .needs_attacher = true, .is_shared = true},
    {"v-d-0", "statefulsets.apps/default/d", .needs_attacher = true},
    {"e", "deployments.apps/default/e", .is_network = false},
    {"f", "deployments.apps/default/f", .has_idle_attacher = true},
};

/* ---- Users */

/* A second PersistentVolume for the storage of "e", which claims that nodes can share it. */
static const struct csi_volume csi_alias = {"g", "deployments.apps/default/g", .is_shared = true};

/* In every tenth run, leases grow with their pods' ages. In the others they are as short as
 * possible. */
static bool has_default_lease(const struct sim *sim)
{
    return sim->options.seed % 10 == 7;
}

/* Enough for the sidecars to elect another leader, and for the pod to start elsewhere. */
static uint64_t csi_outage_ms(const struct sim *sim)
{
    return has_default_lease(sim) ? 335000 : 50000;
}

static void write_workload(struct csi *csi, const struct csi_volume *volume)
{
    struct sim_node *node = users_pick(csi->sim);
    const bool is_set = volume->workload_key[0] == 's';
    const char *name = strrchr(volume->workload_key, '/') + 1;
    buf_auto_t text = BUF_INIT;
    buf_printf(
        &text,
        "{apiVersion: apps/v1, kind: %s, metadata: {name: %s}, spec: {replicas: %d, selector: "
        "{matchLabels: {app: %s}}, template: {metadata: {labels: {app: %s}}, spec: {"
        "containers: [{name: c, image: 'i:%u'}]",
        is_set ? "StatefulSet" : "Deployment", name, volume->is_shared ? 2 : 1, name, name,
        ++csi->sim->pvc_users_count);
    if (!has_default_lease(csi->sim))
        buf_append_text(&text, ", tolerations: [{key: node.kubernetes.io/unreachable, operator: "
                               "Exists, effect: NoExecute, tolerationSeconds: 0}]");
    if (is_set)
        buf_append_text(&text,
                        "}}, volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: "
                        "[ReadWriteOnce], storageClassName: block, resources: {requests: "
                        "{storage: 1Gi}}}}]}}");
    else
        buf_printf(&text,
                   ", volumes: [{name: v, persistentVolumeClaim: {claimName: %s}}]}}, strategy: "
                   "{type: Recreate}}}",
                   name);
    if (node != NULL)
        request_write(csi->sim, node, CORE_APPLY, volume->workload_key, buf_text(&text));
}

static void write_storage_object(struct sim *sim, const struct model_kind_info *kind,
                                 const char *name, const char *fields)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t key = BUF_INIT, text = BUF_INIT;
    buf_printf(&key, "%s%s", model_key_prefix(kind, kind->namespaced ? "default" : "", prefix),
               name);
    buf_printf(&text, "{apiVersion: %s, kind: %s, metadata: {name: %s}, %s}", kind->api_version,
               kind->name, name, fields);
    request_write(sim, &sim->nodes[0], CORE_APPLY, buf_text(&key), buf_text(&text));
}

static void install_drivers(struct sim *sim)
{
    char name[16];
    write_storage_object(sim, &model_kind_csidriver, "file.example",
                         "spec: {attachRequired: false}");
    write_storage_object(sim, &model_kind_storageclass, "file", "provisioner: file.example");
    write_storage_object(sim, &model_kind_storageclass, "block",
                         "provisioner: block.example, volumeBindingMode: WaitForFirstConsumer, "
                         "allowVolumeExpansion: true");
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        TEXT_FORMAT(name, "m%u", i);
        write_storage_object(sim, &model_kind_csinode, name,
                             "spec: {drivers: [{name: block.example, nodeID: a}, {name: "
                             "file.example, nodeID: a}]}");
    }
}

static void create_workloads(struct csi *csi)
{
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++) {
        const struct csi_volume *volume = &csi->volumes[i];
        buf_auto_t spec = BUF_INIT;
        buf_printf(
            &spec,
            "spec: {accessModes: [%s], storageClassName: %s, resources: {requests: {storage: "
            "1Gi}}}",
            volume->is_shared ? "ReadWriteMany" : "ReadWriteOnce",
            volume->needs_attacher || volume->has_idle_attacher ? "block" : "file");
        if (volume->workload_key[0] != 's')
            write_storage_object(csi->sim, &model_kind_persistentvolumeclaim, volume->claim,
                                 buf_text(&spec));
        write_workload(csi, volume);
    }
}

/* ---- Expectations */

static void give_up_on_csi(struct csi *csi, const char *failure)
{
    char reason[SIM_REASON_BYTES] = "";
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++) {
        const struct csi_volume *volume = &csi->volumes[i];
        char why[SIM_REASON_BYTES] = "";
        if (csi->sim->nodes[csi->leader].core != NULL)
            (void)workload_settled(csi->sim->nodes[csi->leader].core, volume->workload_key, why);
        sim_trace(csi->sim, "%s: attached to nodes %llx, Ready on %llx; %s", volume->claim,
                  (unsigned long long)volume->attached,
                  (unsigned long long)csi_nodes_with_pods(csi, volume, true), why);
    }
    (void)check_quiet(csi->sim, reason);
    sim_break(csi->sim, "invariant 234: %s. %s", failure, reason);
}

static bool await_csi(struct csi *csi, bool (*holds)(struct csi *csi), const char *failure)
{
    const uint64_t give_up_ms = csi->sim->now_ms + CSI_SETTLE_MS;
    while (csi_run_for(csi, 1000) && !holds(csi))
        if (csi->sim->now_ms > give_up_ms)
            give_up_on_csi(csi, failure);
    return !csi->sim->result->broken;
}

/* Such a volume waits for its node. */
static bool is_bare_block_device(const struct csi_volume *volume)
{
    return !volume->needs_attacher && !volume->is_network;
}

static bool movable_pods_run(struct csi *csi)
{
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++)
        if (!is_bare_block_device(&csi->volumes[i]) &&
            csi_nodes_with_pods(csi, &csi->volumes[i], true) == 0)
            return false;
    return true;
}

static bool all_pods_run(struct csi *csi)
{
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++)
        if (csi_nodes_with_pods(csi, &csi->volumes[i], true) == 0)
            return false;
    return true;
}

/* A volume is pinned until its node has seen that it is no block device. */
static bool is_pinned(struct csi *csi, const struct csi_volume *volume)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], name[MODEL_NAME_CHARS_MAX + 1];
    TEXT_FORMAT(key, "persistentvolumes//%s", volume->name);
    const struct store_object *pv = core_get(sim_any_core(csi->sim, UINT32_MAX), key);
    return pv != NULL && model_volume_pinned_node(KUBE_OF(persistent_volume, pv), name) != 0;
}

/* Also requires that no volume is attached where it is not used, or is pinned without need. */
static bool is_calm(struct csi *csi)
{
    char reason[SIM_REASON_BYTES];
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++)
        if ((csi->volumes[i].attached & ~csi_nodes_with_pods(csi, &csi->volumes[i], true)) != 0 ||
            (!is_bare_block_device(&csi->volumes[i]) && is_pinned(csi, &csi->volumes[i])))
            return false;
    return all_pods_run(csi) && csi->sim->now_ms < csi->renewed_ms + 1000 &&
           check_quiet(csi->sim, reason);
}

static bool has_grown(struct csi *csi)
{
    static const char path[] = "/api/v1/namespaces/default/persistentvolumeclaims";
    json_auto_t *pvc =
        csi_call(csi, "PATCH", path, "a", "{'spec':{'resources':{'requests':{'storage':'2Gi'}}}}");
    bool is_expanded = false;
    if (!string_equal(field_text(pvc, "status.capacity.storage"), "2Gi"))
        return false;
    for (uint32_t i = 0; i < csi->sim->options.nodes; i++)
        is_expanded = is_expanded || csi->mounters[i].expanded_bytes[0] != 0;
    if (!is_expanded || field_at(pvc, "status.conditions") != NULL)
        sim_break(csi->sim, "invariant 234: a PVC shows its new size before it is expanded");
    return true;
}

/* Deletes the workloads and their PVCs, again if a request fails. */
static bool is_cleaned_up(struct csi *csi)
{
    bool is_gone = true;
    csi->are_claims_deleted = true;
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        struct sim_node *node = &csi->sim->nodes[0];
        TEXT_FORMAT(key, "persistentvolumeclaims/default/%s", csi->volumes[i].claim);
        if (core_get(node->core, csi->volumes[i].workload_key) != NULL)
            request_delete(csi->sim, node, csi->volumes[i].workload_key);
        else if (core_get(node->core, key) != NULL)
            request_delete(csi->sim, node, key);
        is_gone = is_gone && csi->volumes[i].name[0] == '\0';
    }
    return is_gone;
}

/* ---- Faults */

static bool run_csi_faults(struct csi *csi)
{
    struct sim *sim = csi->sim;
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms});
    while (sim->now_ms < end_ms && csi_run_for(csi, prng_below(&csi->prng, 8000)))
        write_workload(csi, &csi->volumes[prng_below(&csi->prng, CSI_VOLUMES_COUNT)]);
    faults_end(sim);
    /* The voters may lack a majority after disks were lost. */
    return csi_run_for(csi, 5000) && !durability_lost_disks(sim) &&
           await_csi(csi, is_calm, "the volumes do not settle after the faults");
}

enum csi_mishap { CSI_PARTITION, CSI_HIDDEN_ATTACHMENT, CSI_POWER, CSI_CRASH, CSI_MISHAPS_COUNT };

static struct sim_node *user_of(struct csi *csi, const struct csi_volume *volume)
{
    return &csi->sim->nodes[__builtin_ctzll(csi_nodes_with_pods(csi, volume, true))];
}

static bool bring_back(struct csi *csi, struct sim_node *node)
{
    fault_heal(csi->sim);
    node->powered = true;
    node_boot(csi->sim, node);
    return await_csi(csi, is_calm, "the volumes do not settle after a node has returned");
}

/* Strikes the node that uses the volume. */
static bool check_mishap(struct csi *csi, enum csi_mishap mishap, const struct csi_volume *volume)
{
    struct sim *sim = csi->sim;
    struct sim_node *node = user_of(csi, volume);
    sim_trace(sim, "mishap %d strikes m%u", mishap, node->index);
    if (mishap == CSI_PARTITION)
        sim->side[node->index] = 1;
    else if (mishap == CSI_POWER)
        node_power_off(sim, node);
    else if (mishap == CSI_CRASH)
        node_kill_agent(sim, node);
    csi->hides_attachment = mishap == CSI_HIDDEN_ATTACHMENT;
    if (csi->hides_attachment) /* The pod's successor needs a new VolumeAttachment. */
        write_workload(csi, volume);
    if (!csi_run_for(csi, csi_outage_ms(sim)) ||
        !await_csi(csi, movable_pods_run, "a pod does not move to another node with its volume"))
        return false;
    csi->hides_attachment = false;
    return bring_back(csi, node);
}

/* Stops the agent that has a block device, and discards its register, as a reset of the voters may.
 */
static bool check_lost_register(struct csi *csi, const struct csi_volume *volume)
{
    struct sim *sim = csi->sim;
    struct sim_node *node = user_of(csi, volume);
    const struct core_register_request deletion = {.verb = CORE_REGISTER_DELETE};
    char id[MODEL_VOLUME_ID_BYTES], key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *pv =
        json_pack("{s:{s:{s:s, s:s}}}", "spec", "csi", "volumeHandle", volume->claim, "driver",
                  volume->has_idle_attacher ? "block.example" : "file.example");
    KUBE_LOCAL_TREE(persistent_volume, typed, pv);
    model_volume_id(typed, id);
    TEXT_FORMAT(key, "volume//csi:%s", id);
    node_kill_agent(sim, node);
    if (!csi_run_for(csi, csi_outage_ms(sim) - CSI_RESET_MS))
        return false;
    sim_trace(sim, "the register of %s is lost", volume->claim);
    request_send(sim, &sim->nodes[node->index == 0],
                 (struct core_request){.verb = CORE_REGISTER, .key = key, .strong = &deletion});
    return csi_run_for(csi, CSI_RESET_MS) && bring_back(csi, node);
}

static bool has_struck(struct csi *csi)
{
    return csi->fatal_mount == NULL;
}

/* A node loses power while it mounts the volume, whose type nobody knows yet. Only the removal of
 * that node then frees it. */
static bool check_removal(struct csi *csi, const struct csi_volume *volume)
{
    struct sim *sim = csi->sim;
    struct sim_node *node = user_of(csi, volume);
    char name[48];
    request_delete(sim, node, volume->workload_key);
    if (!csi_run_for(csi, csi_outage_ms(sim)))
        return false;
    csi->fatal_mount = volume;
    write_workload(csi, volume);
    if (!await_csi(csi, has_struck, "a pod does not get its volume") ||
        !csi_run_for(csi, csi_outage_ms(sim)))
        return false;
    for (node = sim->nodes; node->powered;)
        node++;
    TEXT_FORMAT(name, "m%u?keepVolumes=true&nodeIsOff=true", node->index);
    json_decref(csi_call(csi, "DELETE", "/api/v1/nodes", name, NULL));
    return await_csi(csi, all_pods_run, "a volume waits for a node that was removed") &&
           bring_back(csi, node);
}

/* Starts pods that would share the storage of a volume that allows one node. */
static bool check_alias(struct csi *csi, const struct csi_volume *volume)
{
    struct sim *sim = csi->sim;
    write_storage_object(
        sim, &model_kind_persistentvolume, "g",
        "spec: {accessModes: [ReadWriteMany], capacity: {storage: 1Gi}, csi: {driver: "
        "file.example, volumeHandle: e}}");
    write_storage_object(
        sim, &model_kind_persistentvolumeclaim, "g",
        "spec: {accessModes: [ReadWriteMany], storageClassName: '', volumeName: g, "
        "resources: {requests: {storage: 1Gi}}}");
    write_workload(csi, &csi_alias);
    for (int i = 0; i < 20 && csi_run_for(csi, 500); i++) {
        const uint64_t users =
            csi_nodes_with_pods(csi, volume, false) | csi_nodes_with_pods(csi, &csi_alias, false);
        if ((users & (users - 1)) != 0)
            sim_break(sim, "invariant 235: pods on two nodes use %s and its alias", volume->claim);
    }
    request_delete(sim, &sim->nodes[0], csi_alias.workload_key);
    return await_csi(csi, is_calm, "the volumes do not settle after an alias was used");
}

/* Each seed gets one of these, because they take long. */
static bool check_rare_mishap(struct csi *csi)
{
    switch (csi->sim->options.seed % 4) {
    case 0:
        return check_alias(csi, &csi->volumes[4]);
    case 1:
        return check_removal(csi, &csi->volumes[1]);
    default:
        return check_lost_register(csi, &csi->volumes[4 + csi->sim->options.seed % 2]);
    }
}

void csi_run(struct sim *sim)
{
    struct csi csi = {.sim = sim,
                      .mounters = MEM_NEW_ARRAY(struct csi_mounter, sim->options.nodes),
                      .connected_since_ms = MEM_NEW_ARRAY(uint64_t, sim->options.nodes)};
    memcpy(csi.volumes, csi_volumes, sizeof(csi_volumes));
    prng_seed(&csi.prng, hash64_pair(sim->options.seed, 234));
    if (sim->options.nodes > CSI_NODES_MAX)
        sim_break(sim, "--csi supports at most %d nodes", CSI_NODES_MAX);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    if (sim_await_quiet(sim, "after the start"))
        install_drivers(sim);
    if (sim_await_quiet(sim, "after the drivers were installed"))
        create_workloads(&csi);
    bool holds =
        await_csi(&csi, all_pods_run, "a pod does not get its volume") && run_csi_faults(&csi);
    for (int mishap = 0; mishap < CSI_MISHAPS_COUNT && holds && sim->options.nodes > 2; mishap++)
        holds = check_mishap(&csi, (enum csi_mishap)mishap,
                             &csi.volumes[mishap == CSI_HIDDEN_ATTACHMENT
                                              ? 0
                                              : prng_below(&csi.prng, CSI_VOLUMES_COUNT)]);
    holds = holds && (sim->options.nodes <= 2 || check_rare_mishap(&csi));
    if (holds && await_csi(&csi, has_grown, "a volume does not grow"))
        (void)await_csi(&csi, is_cleaned_up, "a volume outlives its PVC");
    mem_free(csi.mounters);
    mem_free(csi.connected_since_ms);
}
