/* The simulated CSI drivers: the storage system, stand-ins for external-provisioner, -attacher and
 * -resizer, and each node's mounter. Invariant 235: a volume that allows one node is never attached
 * to two, is never used by pods on two, and is not detached from a running pod. Its data is deleted
 * only after its PVC. A block device that no attacher detaches is never mounted on two. A volume is
 * mounted only where it is attached. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "effect/replica_task.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_attachment.h"
#include "model/object/volume_group.h"
#include "shoal/csi.h"
#include "tests/sim/src/workloads/csi.h"

#define CSI_TICK_MS     50
#define CSI_ROUND_MS    500
#define CSI_RESPONSE_MS 3000
/* The defaults of the sidecars' leader election. */
#define CSI_RENEW_MS 10000
#define CSI_LEASE_MS 15000

#define CSI_CLAIMS      "/api/v1/namespaces/default/persistentvolumeclaims"
#define CSI_VOLUMES     "/api/v1/persistentvolumes"
#define CSI_ATTACHMENTS "/apis/storage.k8s.io/v1/volumeattachments"

/* ---- Nodes */

static bool uses_volume(const struct sim_pod *pod, const struct csi_volume *volume)
{
    const size_t key_bytes = strlen(volume->workload_key);
    for (size_t at = 0; at + key_bytes <= pod->tag.size_bytes; at++)
        if (memcmp(pod->tag.data + at, volume->workload_key, key_bytes) == 0)
            return !pod->late && !pod->finished;
    return false;
}

uint64_t csi_nodes_with_pods(const struct csi *csi, const struct csi_volume *volume, bool is_ready)
{
    uint64_t nodes = 0;
    for (uint32_t i = 0; i < csi->sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&csi->sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (uses_volume(pod, volume) && (!is_ready || (pod->ready && !pod->stopping)))
                nodes |= UINT64_C(1) << i;
    return nodes;
}

/* Mounts and expands the volume for its pods, and takes a while to unmount it. Returns true if that
 * changes the node's list. */
static bool update_mount(struct csi *csi, struct sim_node *node, size_t index, bool has_pods)
{
    struct csi_mounter *mounter = &csi->mounters[node->index];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!has_pods) {
        if (!mounter->is_listed[index] || prng_below(&csi->prng, 8) != 0)
            return false;
        mounter->is_listed[index] = mounter->is_mounted[index] = false;
        return true;
    }
    if (mounter->is_mounted[index] && prng_below(&csi->prng, 20) != 0)
        return false;
    TEXT_FORMAT(key, "persistentvolumeclaims/default/%s", csi->volumes[index].claim);
    json_auto_t *volume = core_csi_volume(node->core, key, &ERROR_INIT);
    if (volume == NULL)
        return false;
    if (!mounter->is_mounted[index] && csi->volumes[index].needs_attacher &&
        (csi->volumes[index].attached >> node->index & 1) == 0)
        sim_break(csi->sim, "invariant 235: m%u mounts %s, which is not attached to it",
                  node->index, csi->volumes[index].claim);
    mounter->is_listed[index] = mounter->is_mounted[index] = true;
    mounter->expanded_bytes[index] =
        (uint64_t)field_number(volume, "expandToBytes", (int64_t)mounter->expanded_bytes[index]);
    return true;
}

static void run_mounter(struct csi *csi, struct sim_node *node,
                        const uint64_t users[static CSI_VOLUMES_COUNT])
{
    struct csi_mounter *mounter = &csi->mounters[node->index];
    struct volume_mount mounts[CSI_VOLUMES_COUNT];
    struct volume_event event = {.kind = VOLUME_MOUNTS_LISTED, .mounts = mounts};
    bool has_changed = mounter->incarnation != node->incarnation;
    if (!node->powered)
        memset(mounter->is_mounted, 0, sizeof(mounter->is_mounted));
    if (node->core == NULL || node->stalled)
        return;
    mounter->incarnation = node->incarnation;
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++) {
        has_changed |= update_mount(csi, node, i, (users[i] >> node->index & 1) != 0);
        if (mounter->is_mounted[i] && csi->fatal_mount == &csi->volumes[i]) {
            csi->fatal_mount = NULL;
            node_power_off(csi->sim, node);
            return;
        }
        if (mounter->is_listed[i])
            mounts[event.mounts_count++] = (struct volume_mount){
                csi->volumes[i].name, mounter->expanded_bytes[i], csi->volumes[i].is_network};
    }
    if (has_changed)
        node_step(csi->sim, node, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

static void check_users(struct csi *csi, const struct csi_volume *volume, uint64_t users)
{
    if (!volume->is_shared && (users & (users - 1)) != 0)
        sim_break(csi->sim, "invariant 235: pods on two nodes use %s", volume->claim);
    if (!volume->is_shared && volume->needs_attacher && (users & ~volume->attached) != 0)
        sim_break(csi->sim, "invariant 235: a pod uses %s, which is not attached to its node",
                  volume->claim);
}

static void check_mounts(struct csi *csi, size_t index)
{
    const struct csi_volume *volume = &csi->volumes[index];
    uint32_t count = 0;
    for (uint32_t i = 0; i < csi->sim->options.nodes; i++)
        count += csi->sim->nodes[i].powered && csi->mounters[i].is_mounted[index];
    if (count > 1 && !volume->needs_attacher && !volume->is_network)
        sim_break(csi->sim, "invariant 235: %s is mounted on two nodes", volume->claim);
}

/* ---- Time */

static bool reaches_majority(const struct sim *sim, uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        count +=
            sim->nodes[i].core != NULL && sim_reaches(sim, node, i) && sim_reaches(sim, i, node);
    return sim->nodes[node].core != NULL && !sim->nodes[node].stalled &&
           count * 2 > sim->options.nodes;
}

static void elect_leader(struct csi *csi)
{
    const uint64_t now_ms = csi->sim->now_ms;
    for (uint32_t i = 0; i < csi->sim->options.nodes; i++) {
        if (!reaches_majority(csi->sim, i))
            csi->connected_since_ms[i] = now_ms;
        else if ((i == csi->leader && now_ms < csi->renewed_ms + CSI_RENEW_MS) ||
                 (now_ms > csi->renewed_ms + CSI_LEASE_MS &&
                  now_ms > csi->connected_since_ms[i] + CSI_LEASE_MS))
            csi->leader = i, csi->renewed_ms = now_ms;
    }
}

static bool is_leading(const struct csi *csi)
{
    return csi->sim->now_ms < csi->renewed_ms + CSI_RENEW_MS &&
           csi->sim->nodes[csi->leader].core != NULL && !csi->sim->result->broken;
}

static bool hide_new_attachment(struct csi *csi, uint32_t node, const struct store_object *object)
{
    struct sim *sim = csi->sim;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (i != node && core_get(sim->nodes[i].core, object->key) != NULL)
            return true;
    if (object->version.node != sim->nodes[node].node_id || object->generation > 1)
        return true;
    sim_trace(sim, "m%u is cut off with the sidecars, and %s", node, object->key);
    sim->side[node] = 1;
    csi->leader = node;
    csi->hides_attachment = false;
    return false;
}

static bool csi_tick(struct csi *csi)
{
    struct sim *sim = csi->sim;
    uint64_t users[CSI_VOLUMES_COUNT];
    const uint64_t end_ms = sim->now_ms + CSI_TICK_MS;
    while (csi->hides_attachment && sim->now_ms < end_ms && sim_run_until(sim, sim->now_ms + 1))
        for (uint32_t i = 0; i < sim->options.nodes && csi->hides_attachment; i++)
            CORE_OBJECTS_FOREACH (object, sim->nodes[i].core, "volumeattachments.storage.k8s.io/")
                if (!hide_new_attachment(csi, i, object))
                    break;
    if (!sim_run_until(sim, end_ms))
        return false;
    elect_leader(csi);
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++) {
        users[i] = csi_nodes_with_pods(csi, &csi->volumes[i], false);
        check_users(csi, &csi->volumes[i], users[i]);
        check_mounts(csi, i);
    }
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        run_mounter(csi, &sim->nodes[i], users);
    return !sim->result->broken;
}

json_t *csi_call(struct csi *csi, const char *method, const char *path, const char *name,
                 const char *body)
{
    struct sim *sim = csi->sim;
    buf_auto_t target = BUF_INIT, text = BUF_INIT;
    const uint64_t end_ms = sim->now_ms + CSI_RESPONSE_MS;
    const char *type = string_equal(method, "PATCH") ? "application/merge-patch+json" : SIM_JSON;
    if (!is_leading(csi))
        return NULL;
    buf_printf(&target, "%s%s%s", path, name[0] != '\0' ? "/" : "", name);
    for (const char *at = body; at != NULL && *at != '\0'; at++)
        buf_append_byte(&text, *at == '\'' ? '"' : (uint8_t)*at);
    sim_http_send(sim, &csi->http, &sim->nodes[csi->leader],
                  &(struct sim_http_request){method, buf_text(&target), body != NULL ? type : NULL,
                                             buf_text(&text), "sidecar"});
    while (csi_tick(csi) && sim_http_is_busy(&csi->http) && sim->now_ms < end_ms)
        continue;
    const int status = csi->http.response.status;
    if (!string_equal(method, "GET"))
        sim_trace(sim, "sidecar: %d to %s %s %s", status, method, buf_text(&target),
                  buf_text(&text));
    json_t *json = status / 100 == 2 && is_leading(csi) ? sim_http_json(&csi->http) : NULL;
    sim_http_reset(&csi->http);
    return json;
}

static bool patch_object(struct csi *csi, const char *path, const json_t *object,
                         const char *subresource, const char *body)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "%s%s", field_text(object, "metadata.name"), subresource);
    json_auto_t *json = csi_call(csi, "PATCH", path, buf_text(&name), body);
    return json != NULL;
}

/* ---- Sidecars */

/* Finds a volume by the name of its PVC or its PersistentVolume. */
static struct csi_volume *find_csi_volume(struct csi *csi, const char *name)
{
    for (size_t i = 0; i < CSI_VOLUMES_COUNT; i++)
        if (string_equal(csi->volumes[i].claim, name) || string_equal(csi->volumes[i].name, name))
            return &csi->volumes[i];
    return NULL;
}

static void provision(struct csi *csi, const json_t *pvc, struct csi_volume *volume)
{
    const json_t *annotations = field_at(pvc, "metadata.annotations");
    const char *driver = json_text(json_object_get(annotations, MODEL_ANNOTATION_PROVISIONER));
    const char *uid = field_text(pvc, "metadata.uid");
    buf_auto_t body = BUF_INIT;
    if (driver[0] == '\0' || (string_equal(field_text(pvc, "spec.storageClassName"), "block") &&
                              json_object_get(annotations, MODEL_ANNOTATION_SELECTED_NODE) == NULL))
        return;
    TEXT_FORMAT(volume->name, "pvc-%s", uid);
    buf_printf(
        &body,
        "{'metadata':{'name':'%s'},'spec':{'accessModes':['%s'],'capacity':{'storage':'1Gi'},"
        "'claimRef':{'namespace':'default','name':'%s','uid':'%s'},'storageClassName':'%s',"
        "'persistentVolumeReclaimPolicy':'Delete','csi':{'driver':'%s','volumeHandle':'%s'}}}",
        volume->name, volume->is_shared ? "ReadWriteMany" : "ReadWriteOnce", volume->claim, uid,
        field_text(pvc, "spec.storageClassName"), driver, volume->claim);
    json_decref(csi_call(csi, "POST", CSI_VOLUMES, "", buf_text(&body)));
}

static void resize(struct csi *csi, const json_t *pvc, const struct csi_volume *volume)
{
    const char *size = field_text(pvc, "spec.resources.requests.storage");
    buf_auto_t status = BUF_INIT, capacity = BUF_INIT;
    if (string_equal(size, field_text(pvc, "status.capacity.storage")) ||
        field_condition(pvc, "FileSystemResizePending")[0] != '\0')
        return;
    buf_printf(
        &status,
        "{'metadata':{'resourceVersion':'%s'},'status':{'allocatedResources':{'storage':'%s'},"
        "'conditions':[{'type':'Resizing','status':'True'}]}}",
        field_text(pvc, "metadata.resourceVersion"), size);
    buf_printf(&capacity, "{'spec':{'capacity':{'storage':'%s'}}}", size);
    json_auto_t *pv = patch_object(csi, CSI_CLAIMS, pvc, "/status", buf_text(&status))
                          ? csi_call(csi, "PATCH", CSI_VOLUMES, volume->name, buf_text(&capacity))
                          : NULL;
    if (pv != NULL)
        (void)patch_object(csi, CSI_CLAIMS, pvc, "/status",
                           "{'status':{'allocatedResourceStatuses':{'storage':'NodeResizePending'},"
                           "'conditions':[{'type':'FileSystemResizePending','status':'True'}]}}");
}

static void reclaim_released(struct csi *csi, const json_t *pv, struct csi_volume *volume)
{
    if (!string_equal(field_text(pv, "status.phase"), "Released") || volume->attached != 0)
        return;
    if (!csi->are_claims_deleted)
        sim_break(csi->sim, "invariant 235: the volume of %s is released", volume->claim);
    json_auto_t *deleted = csi_call(csi, "DELETE", CSI_VOLUMES, volume->name, NULL);
    if (deleted != NULL)
        volume->name[0] = '\0';
}

static void attach(struct csi *csi, const json_t *attachment, struct csi_volume *volume)
{
    const char *node = field_text(attachment, "spec.nodeName");
    const uint64_t bit = UINT64_C(1) << strtoul(node + 1, NULL, 10);
    const bool has_finalizer = field_at(attachment, "metadata.finalizers") != NULL;
    if (field_at(attachment, "metadata.deletionTimestamp") != NULL) {
        volume->attached &= ~bit;
        (void)patch_object(csi, CSI_ATTACHMENTS, attachment, "",
                           "{'metadata':{'finalizers':null}}");
        return;
    }
    if (field_true(attachment, "status.attached"))
        return;
    if (volume->has_idle_attacher) { /* As the "trivial handler" of external-attacher. */
        (void)patch_object(csi, CSI_ATTACHMENTS, attachment, "/status",
                           "{'status':{'attached':true}}");
        return;
    }
    if (!has_finalizer && !patch_object(csi, CSI_ATTACHMENTS, attachment, "",
                                        "{'metadata':{'finalizers':['external-attacher/a']}}"))
        return;
    sim_trace(csi->sim, "%s is attached to %s", volume->claim, node);
    if (!volume->is_shared && (volume->attached & ~bit) != 0)
        sim_break(csi->sim, "invariant 235: %s is attached to %s and to another node",
                  volume->claim, node);
    volume->attached |= bit;
    (void)patch_object(csi, CSI_ATTACHMENTS, attachment, "/status", "{'status':{'attached':true}}");
}

static void provision_or_resize(struct csi *csi, const json_t *pvc, struct csi_volume *volume)
{
    if (field_at(pvc, "spec.volumeName") == NULL)
        provision(csi, pvc, volume);
    else
        resize(csi, pvc, volume);
}

static void run_sidecar(struct csi *csi, const char *path, const char *name_field,
                        void (*handle)(struct csi *csi, const json_t *object,
                                       struct csi_volume *volume))
{
    const uint32_t leader = csi->leader;
    json_auto_t *list = csi_call(csi, "GET", path, "", NULL);
    JSON_ARRAY_FOREACH (object, json_object_get(list, "items")) {
        struct csi_volume *volume = find_csi_volume(csi, field_text(object, name_field));
        if (volume != NULL && is_leading(csi) && csi->leader == leader)
            handle(csi, object, volume);
    }
}

bool csi_run_for(struct csi *csi, uint64_t duration_ms)
{
    struct sim *sim = csi->sim;
    const uint64_t end_ms = sim->now_ms + duration_ms;
    while (sim->now_ms < end_ms && !sim->result->broken) {
        const uint64_t next_ms = sim->now_ms + CSI_ROUND_MS;
        run_sidecar(csi, CSI_CLAIMS, "metadata.name", provision_or_resize);
        run_sidecar(csi, CSI_VOLUMES, "metadata.name", reclaim_released);
        run_sidecar(csi, CSI_ATTACHMENTS, "spec.source.persistentVolumeName", attach);
        while (csi_tick(csi) && sim->now_ms < next_ms)
            continue;
    }
    return !sim->result->broken;
}
