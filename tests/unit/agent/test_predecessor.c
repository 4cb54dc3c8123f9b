/* Tests when a new PVC may start empty. The linker replaces the core, this node's disk and the peer
 * (--wrap, see meson.build). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_request.h"
#include "src/agent/podspec/podspec.h"
#include "src/agent/state/problems.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/lost_pvc_search.h"
#include "src/agent/volumes/volume_facts.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/receipt.h"
#include "volume/replica.h"
#include "volume/volume.h"

#define PVC          "persistentvolumeclaims/a/data"
#define VOLUME(rest) "{\"volumes\":[{\"name\":\"far\",\"claim\":\"" PVC "\"" rest "}]}"
#define REPLICA      "{\"replicated\":{\"v\":{\"claim\":\"" PVC "\",\"changedMs\":9}}}"

#define WRAP(type, name, ...)                                                                      \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

static const struct example {
    const char *advice;    /* NULL if the PVC starts empty. */
    const char *published; /* By the peer. */
    const char *listing;   /* NULL if the peer does not respond. */
    enum volume_loss own;
    bool is_down, is_removed, has_many, is_unassessed, has_replica;
    bool is_old; /* The peer runs 0.4.0. */
} examples[] =
    {
        {.advice = NULL},
        {"adopt near data -n a`", .own = VOLUME_LOST_COPY},
        {"node m1 may have", .is_unassessed = true},
        {"node m1 has a replica", .has_replica = true},
        {"node m2 has a replica", PVC, .listing = REPLICA},
        {"adopt near", PVC, REPLICA, .own = VOLUME_LOST_LAST},
        {"adopt far data -n a --replace", PVC, VOLUME(",\"lastBound\":true"),
         .own = VOLUME_LOST_COPY},
        {NULL, PVC, .listing = VOLUME(",\"lostClaim\":false")},
        {"invalid response", PVC, .listing = "{"},
        {"no response", .published = PVC},
        {NULL, .published = PVC "2"},
        {"no response", PVC "2", .has_many = true},
        {"no response", PVC "2", .is_old = true},
        {"shoal node remove m2", PVC, .is_down = true},
        {NULL, PVC "2", .is_down = true},
        {NULL, PVC, .is_down = true, .is_removed = true},
},
  *example;

static const struct agent_options options = {.data_dir = "/dev/null"};
static struct agent self = {.options = &options, .name = "m1"};
static struct core_problem published;

WRAP(void, agent_problem_about, struct agent *agent, const char *reason, enum problem_level level,
     const char *subjects, const char *message)
{
    published = core_problem_of(reason, level, message);
    TEXT_COPY(published.subjects, example->is_old ? "" : subjects);
}

WRAP(void, jobs_call, struct jobs *jobs, void (*function)(void *, void *), void *argument)
{
    function(&self, argument);
}

WRAP(bool, core_member_is_listed, const struct core *core, const struct core_member *member)
{
    return !example->is_removed;
}

WRAP(struct core_member_details, core_member_details, const struct core *core, uint64_t node)
{
    static struct wire_problem problem;
    problem = (struct wire_problem){.reason = bytes_of_string(published.reason),
                                    .message = bytes_of_string(published.message),
                                    .subjects = bytes_of_string(published.subjects)};
    return (struct core_member_details){.problems = &problem,
                                        .problems_count = example->published != NULL};
}

WRAP(const struct core_member *, core_next_member, struct core_members_walk *walk)
{
    static struct wire_member record;
    record = (struct wire_member){.name = bytes_of_string("m2")};
    walk->member =
        (struct core_member){.node = 2,
                             .record = &record,
                             .status = example->is_down ? CORE_MEMBER_DEAD : CORE_MEMBER_ALIVE};
    return walk->index++ == 0 ? &walk->member : NULL;
}

WRAP(int, peer_get, struct jobs *jobs, uint64_t node, const struct peer_target *target,
     uint32_t ms_max, const atomic_bool *cancelled, struct http_exchange **ret_exchange,
     struct error *error)
{
    return example->listing != NULL ? 0 : error_set(error, ERROR_TIMEOUT, "no response");
}

WRAP(int, http_read_all, struct http_exchange *exchange, size_t bytes_max, struct buf *body,
     struct error *error)
{
    buf_append_text(body, example->listing);
    return 0;
}

WRAP(int, volume_each, const char *data_dir, volume_visit visit, void *context, struct error *error)
{
    (void)visit(context, "near", bytes_of_string("{\"claim\":\"" PVC "\"}"));
    return 0;
}

WRAP(bool, volume_find, const char *data_dir, const char *name, struct buf *path)
{
    return true;
}

WRAP(bool, volume_facts_assess, struct agent *agent, const char *name,
     struct volume_inquiry *ret_inquiry)
{
    ret_inquiry->manifest.loss = example->own;
    return !example->is_unassessed;
}

WRAP(void, replica_each, const char *data_dir, replica_visit visit, void *context)
{
    if (example->has_replica)
        (void)visit(context, &(struct replica){.pvc = PVC});
}

START_TEST(an_empty_volume_passes_over_no_copy)
{
    struct error error = ERROR_INIT;
    json_auto_t *claims = json_object();
    example = &examples[_i];
    self.jobs = jobs_new(uv_default_loop(), &self);
    json_object_set_new(claims, example->published, json_true());
    for (char key[] = PVC "a"; example->has_many && key[strlen(PVC)] < 'z'; key[strlen(PVC)]++)
        json_object_set_new(claims, key, json_true());
    predecessor_publish(&self, claims);
    ck_assert_int_eq(predecessor_check(&self, PVC, &error), example->advice != NULL ? -1 : 0);
    ck_assert_msg(example->advice == NULL || strstr(error.message, example->advice) != NULL, "%s",
                  error.message);
}
END_TEST

/* ---- A pod whose PVC is bound to this node, and has no volume yet */

WRAP(const struct store_object *, core_get, const struct core *core, const char *key)
{
    static const struct store_object pvc;
    return &pvc;
}

WRAP(bool, pvc_find, const struct agent *agent, const char *claim_key, struct bound_pvc *ret_bound)
{
    *ret_bound = (struct bound_pvc){.binding = {.node = agent->identity.id, .volume = "new"}};
    return true;
}

WRAP(int, volume_receipt_read, const char *data_dir, const char *name,
     struct volume_receipt *ret_receipt, struct error *error)
{
    return 0;
}

WRAP(json_t *, pvc_data, const struct agent *agent, const char *claim_key,
     const struct model_binding *binding, struct error *error)
{
    return NULL;
}

WRAP(bool, pvc_is_inherited, const struct agent *agent, const struct bound_pvc *bound)
{
    return false;
}

WRAP(struct volume_sizing, pvc_sizing, const struct agent *agent, const char *claim_key)
{
    return (struct volume_sizing){};
}

WRAP(bool, jobs_start, struct jobs *jobs, void (*run)(void *), void (*ended)(void *), void *context)
{
    run(context);
    ended(context);
    return true;
}

START_TEST(a_pod_learns_the_cause_of_its_wait)
{
    static struct volumes volumes;
    static struct podspec podspec;
    const struct model_volume volume = {.name = "v", .kind = MODEL_VOLUME_CLAIM, .claim = "data"};
    struct error error = ERROR_INIT;
    example = &(struct example){.own = VOLUME_LOST_COPY};
    self.jobs = jobs_new(uv_default_loop(), &self);
    predecessor_publish(&self, NULL);
    self.volumes = &volumes;
    self.closing = true; /* No other work is scheduled. */
    podspec.spec =
        (struct model_pod){.namespace_name = "a", .volumes = &volume, .volumes_count = 1};
    ck_assert_int_eq(pvc_read(&self, &podspec, &error), -1);
    ck_assert_msg(strstr(error.message, "adopt near") != NULL, "%s", error.message);
    ck_assert_uint_eq(error.cause, CAUSE_EARLIER_CLAIM);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/predecessor");
    TCase *cases = tcase_create("predecessor");
    tcase_add_loop_test(cases, an_empty_volume_passes_over_no_copy, 0, ARRAY_LENGTH(examples));
    tcase_add_test(cases, a_pod_learns_the_cause_of_its_wait);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
