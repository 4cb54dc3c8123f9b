/* This node's extended resources: its devices, and those that clients add to status.capacity of its
 * Node. The node admits pods by them and announces them in its member record. */

#include "base/bytes.h"
#include "model/kube/kubernetes.h"
#include "model/object/status_register.h"
#include "placement/eligibility.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/records/records.h"

#define ARENA_BYTES_MAX ((size_t)64 << 10)

void resources_note_devices(struct core *core, const struct wire_resources *capacity)
{
    buf_clear(&core->devices);
    wire_resources_encode(capacity, &core->devices);
}

/* Returns the capacity that clients have written. */
static struct model_pairs written_capacity(const struct core *core)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *status =
        core->config.safe_mode ? NULL : store_object(core->store, own_status_key(core, key));
    return KUBE_OF(node, status)->status->capacity;
}

/* Lists the devices, followed by the written resources that have other names. */
static size_t combine(const struct wire_resources *devices, struct model_pairs written,
                      struct wire_device_count ret_all[static PLACE_DEVICES_MAX])
{
    size_t count = 0;
    for (; count < devices->devices_count; count++)
        ret_all[count] = devices->devices[count];
    KUBE_FOREACH (entry, written) {
        struct wire_device_count resource = {.name = bytes_of_string(entry.key)};
        bool usable = count < PLACE_DEVICES_MAX && model_is_extended_resource(entry.key) &&
                      model_extended_resource_count(entry.value, &resource.count);
        for (size_t i = 0; i < devices->devices_count && usable; i++)
            usable = !bytes_equal(devices->devices[i].name, resource.name);
        if (usable)
            ret_all[count++] = resource;
    }
    return count;
}

static bool has_same_devices(const struct wire_resources *a, const struct wire_resources *b)
{
    bool same = a->devices_count == b->devices_count &&
                place_gpus_equal(place_gpus_of(a), place_gpus_of(b));
    for (size_t i = 0; i < a->devices_count && same; i++)
        same = bytes_equal(a->devices[i].name, b->devices[i].name) &&
               a->devices[i].count == b->devices[i].count;
    return same;
}

void resources_publish(struct core *core)
{
    struct member_view self;
    struct wire_arena arena;
    struct wire_resources devices;
    struct wire_device_count all[PLACE_DEVICES_MAX];
    core->resources_due = false;
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    if (core->leave.step <= LEAVE_HANDOVER && member_find(core->members, core->node, &self) &&
        wire_resources_decode((struct bytes){core->devices.data, core->devices.size_bytes}, &arena,
                              &devices) == WIRE_OK) {
        struct wire_member record = *self.record;
        record.capacity.devices = all;
        record.capacity.devices_count = combine(&devices, written_capacity(core), all);
        record.capacity.gpus = devices.gpus;
        record.capacity.gpus_count = devices.gpus_count;
        if (!has_same_devices(&record.capacity, &self.record->capacity)) {
            control_set_devices(core->control, &record.capacity);
            swim_update_self(core, &record);
            core->members_changed = true;
        }
    }
    wire_arena_fini(&arena);
}

void swim_set_metadata(struct core *core, struct bytes encoded)
{
    struct member_view self;
    struct wire_arena arena;
    struct wire_member updated;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (core->leave.step <= LEAVE_HANDOVER && member_find(core->members, core->node, &self) &&
        wire_member_decode(encoded, &arena, &updated) == WIRE_OK) {
        struct wire_member record = *self.record;
        bool was_tainted = place_has_no_execute_taint(&record);
        record.labels = updated.labels;
        record.labels_count = updated.labels_count;
        record.annotations = updated.annotations;
        record.taints = updated.taints;
        record.taints_count = updated.taints_count;
        record.unschedulable = updated.unschedulable;
        resources_note_devices(core, &updated.capacity);
        swim_update_self(core, &record);
        /* The member table reports only changes of other members, so tell the controllers here. */
        core->members_changed = true;
        /* A NoExecute taint may have been added or removed, so review the local pods. */
        if (was_tainted || place_has_no_execute_taint(&record))
            records_schedule_node(core, core->node);
        resources_publish(core);
    }
    wire_arena_fini(&arena);
}
