/* Lists the queue and its reservations, as far as a user may see them. */
#include "controllers/queue_report.h"

#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

/* Each item's reason takes a pass over the nodes. */
#define ITEMS_MAX 10

struct queue_report {
    const struct control *control;
    const struct control_view *view;
    const struct control_queue_query *query;
    json_t *permissions; /* The result of `may_see`, by namespace. */
    json_t *items, *reservations;
    /* The reservations seen since the last entry that the query selects. They are reported only if
     * another selected entry follows, because only then are they ahead of one. */
    json_t *later_reservations;
    json_int_t position, count;
    struct {
        const uint8_t *uid;
        uint32_t ordinal;
    } slots[ITEMS_MAX];
};

static bool report_may_name(struct queue_report *report, const char *namespace_name)
{
    json_t *permission = json_object_get(report->permissions, namespace_name);
    if (permission == NULL) {
        permission = json_boolean(report->query->may_see(report->query->context, namespace_name));
        json_object_set_new(report->permissions, namespace_name, permission);
    }
    return json_is_true(permission);
}

static json_t *show_entry(struct queue_report *report, const struct place_listing *listing)
{
    const struct control_workload *workload = workload_find(report->control, listing->uid);
    if (workload == NULL || !report_may_name(report, listing->namespace_name))
        return json_pack("{s:I}", "position", report->position);
    return json_pack("{s:I, s:s, s:s, s:s, s:I, s:i}", "position", report->position, "kind",
                     model_key_kind(workload->key)->name, "namespace", listing->namespace_name,
                     "name", model_key_name(workload->key), "pods", (json_int_t)listing->count,
                     "priority", listing->priority);
}

static json_t *show_reservation(struct queue_report *report, const struct place_listing *listing)
{
    const struct instant now = report->view->now;
    json_t *json = show_entry(report, listing), *nodes = json_array();
    for (size_t i = 0; i < listing->reserved_count; i++) {
        buf_auto_t name = BUF_INIT;
        why_name_node(report->view, listing->reserved_nodes[i], &name);
        json_array_append_new(nodes, json_string(buf_text(&name)));
    }
    json_object_set_new(json, "nodes", nodes);
    json_object_set_new(json, "hasTicket", json_boolean(listing->has_ticket));
    field_set_time(json, "lapseTime", now.wall_ms + listing->lapse_boot_ms - now.boot_ms);
    return json;
}

static bool report_entry(void *context, const struct place_listing *listing)
{
    struct queue_report *report = context;
    const struct control_queue_query *query = report->query;
    report->position++;
    if (listing->reserved_count > 0)
        json_array_append_new(report->later_reservations, show_reservation(report, listing));
    if ((query->workload_uid != NULL && memcmp(query->workload_uid, listing->uid, 16) != 0) ||
        (query->namespace_name[0] != '\0' &&
         !string_equal(query->namespace_name, listing->namespace_name)) ||
        (query->workload_uid == NULL && !report_may_name(report, listing->namespace_name)))
        return true;
    json_array_extend(report->reservations, report->later_reservations);
    json_array_clear(report->later_reservations);
    const size_t index = json_array_size(report->items);
    if (report->count++ < ITEMS_MAX) {
        report->slots[index].uid = listing->uid;
        report->slots[index].ordinal = listing->ordinal;
        json_array_append_new(report->items, show_entry(report, listing));
    }
    return true;
}

json_t *control_queue_report(const struct control *control, const struct control_view *view,
                             const struct control_queue_query *query)
{
    json_auto_t *permissions = json_object(), *later_reservations = json_array();
    struct queue_report report = {control,
                                  view,
                                  query,
                                  permissions,
                                  .items = json_array(),
                                  .reservations = json_array(),
                                  .later_reservations = later_reservations};
    (void)room_plan(control, view);
    place_queue_list(control->queue, report_entry, &report);
    /* The reasons are added in a second pass, because `control_why` uses the queue, which a visitor
     * of `place_queue_list` must not do. */
    for (size_t i = 0; i < json_array_size(report.items); i++) {
        char why[512];
        (void)control_why(control, view, report.slots[i].uid, report.slots[i].ordinal, why,
                          sizeof(why));
        json_object_set_new(json_array_get(report.items, i), "reason", json_string(why));
    }
    return json_pack("{s:s, s:I, s:I, s:o, s:o}", "kind", "Queue", "count", report.count, "total",
                     report.count > 0 ? report.position : 0, "items", report.items, "reservations",
                     report.reservations);
}

/* Returns true while a model's first pod waits for its victims or loads. */
static bool is_swapping_in(const struct store *store, const struct control_workload *workload)
{
    bool is_routine = workload->yielding.is_model && workload->yielding.has_pod;
    if (is_routine)
        STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = workload->uid)
            is_routine &= !pod->ready && pod->turn == WIRE_TURN_HELD &&
                          pod->state < WIRE_ASSIGNMENT_STATE_WAITING;
    return is_routine;
}

bool control_awaits_turn(const struct control *control, const struct control_view *view,
                         const uint8_t workload_uid[static 16])
{
    const struct control_workload *workload = workload_find(control, workload_uid);
    uint32_t entry = 0;
    if (workload == NULL || workload->vacancies_count == 0)
        return workload != NULL && is_swapping_in(view->store, workload);
    /* A Job or another tenant's pod may keep the devices indefinitely. Waiting for such a pod does
     * not count as waiting for a turn, so that requests are not held for that long. */
    if (room_has_obstacle(control, workload) && workload->yielding.obstacle.time == YIELD_NEVER)
        return false;
    (void)room_plan(control, view);
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (!vacancy_is_due(vacancy))
            continue;
        /* Each missing pod must be in the queue, and still lack a place. A pod that has a place and
         * stays missing has some other problem. */
        if (vacancy->entry == 0 || vacancy->room != ROOM_LACKING ||
            (vacancy->entry != entry &&
             !(yielding_is_unused(&workload->yielding)
                   ? place_account_will_fit(workload->account, vacancy->entry)
                   : place_account_awaits_turn(workload->account, vacancy->entry))))
            return false;
        entry = vacancy->entry;
    }
    return entry != 0;
}
