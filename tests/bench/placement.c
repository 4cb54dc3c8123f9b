/* Measures how many slots one node places per second of CPU time in a 1,000-node cluster, from the
 * write of a Deployment until all offers are sent. Prints one result per trial for
 * scripts/bench. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/text.h"
#include "controllers/control.h"
#include "model/load.h"
#include "store/objects.h"

#define NODES_COUNT 1000
#define REPLICAS    500
#define TRIALS      9
#define KEY         "deployments.apps/default/web"

static struct wire_member records[NODES_COUNT];
static struct control_member members[NODES_COUNT];

static void count_offers(void *context, uint64_t node, const char *key,
                         const struct wire_offer *offers, size_t offers_count, bool again)
{
    ASSERT(!again);
    *(size_t *)context += offers_count;
}

static void drop_status(void *context)
{
}

static void write_deployment(struct store *store, struct instant now, const uint8_t uid[static 16])
{
    struct store_request request = {.verb = STORE_CREATE, .key = KEY};
    struct error error = ERROR_INIT;
    struct model_objects objects;
    struct model_issues issues;
    struct store_change change;
    char text[512];
    TEXT_FORMAT(text,
                "apiVersion: apps/v1\n"
                "kind: Deployment\n"
                "metadata: {name: web}\n"
                "spec:\n"
                "  replicas: %d\n"
                "  selector: {matchLabels: {app: web}}\n"
                "  template:\n"
                "    metadata: {labels: {app: web}}\n"
                "    spec: {containers: [{name: c, image: i, resources: {requests: {cpu: 1}}}]}",
                REPLICAS);
    ASSERT(model_load(text, strlen(text), NULL, NULL, &objects, &issues) == 0);
    request.body =
        (struct bytes){(const uint8_t *)objects.items[0].canonical, objects.items[0].size_bytes};
    memcpy(request.new_uid, uid, sizeof(request.new_uid));
    ASSERT(store_write(store, now, &request, &change, &error) == 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

static double placements_per_s(uint8_t trial)
{
    const uint8_t uid[16] = {1, trial};
    struct store *store = store_new(&(struct store_config){.node = 1, .generation = 1});
    struct control *control = control_new(
        &(struct control_config){.node = 1, .generation = 1, .capacity = records[0].capacity});
    struct effects effects;
    size_t offers_count = 0;
    const struct control_view view = {.now = {.boot_ms = 1000, .wall_ms = 1748736000000},
                                      .store = store,
                                      .members = members,
                                      .members_count = NODES_COUNT,
                                      .disk_late_boot_ms = BOOT_MS_NEVER,
                                      .may_heal = true};
    const struct control_output output = {.context = &offers_count,
                                          .effects = &effects,
                                          .publish_status = drop_status,
                                          .send_offers = count_offers};
    effects_init(&effects);
    clock_t begin = clock();
    write_deployment(store, view.now, uid);
    control_object_changed(control, uid, KEY, view.now.boot_ms);
    control_submitted(control, uid, view.now.boot_ms);
    control_run(control, &view, &output);
    double took_s = (double)(clock() - begin) / CLOCKS_PER_SEC;
    ASSERT(offers_count == REPLICAS);
    effects_fini(&effects);
    control_free(control);
    store_free(store);
    return REPLICAS / took_s;
}

int main(void)
{
    for (uint64_t i = 0; i < NODES_COUNT; i++) {
        /* The measured node is cordoned, so it only sends offers. */
        records[i] = (struct wire_member){
            .node = i + 1,
            .generation = 1,
            .unschedulable = i == 0,
            .capacity = {.cpu_milli = 8000, .memory_bytes = (uint64_t)32 << 30, .pods = 250}};
        members[i] = (struct control_member){.node = i + 1, .record = &records[i]};
    }
    for (uint8_t trial = 0; trial < TRIALS; trial++)
        printf("%.0f\n", placements_per_s(trial));
    return 0;
}
