/* Before a new PVC gets an empty volume, searches this node and its peers for the data of a lost
 * PVC with the same name. */
#include "src/agent/volumes/transfer/lost_pvc_search.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/status/cause.h"
#include "base/status/subjects.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "model/object/volume_copy.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_request.h"
#include "src/agent/state/problems.h"
#include "src/agent/volumes/volume_facts.h"
#include "volume/replica.h"
#include "volume/volume.h"

#define LISTING_MS_MAX    3000
#define LISTING_BYTES_MAX ((size_t)4 << 20)
#define EXAMINE_MS_MAX    400

/* ---- The problem of a node with such data */

#define PREDECESSOR_PROBLEM "VolumesWithoutPVC"

void predecessor_publish(struct agent *agent, json_t *claims)
{
    static const char unknown[] = "the PVC of a volume is not known in this cluster";
    buf_auto_t text = BUF_INIT, subjects = BUF_INIT;
    struct model_key key;
    if (json_object_size(claims) > 0)
        buf_printf(&text, "%s; new PVCs wait if named", unknown);
    JSON_OBJECT_FOREACH (claim_key, unused, claims) {
        if (!model_key_parse(claim_key, &key))
            continue;
        buf_printf(&text, " \"%s/%s\"", key.namespace_name, key.name);
        buf_printf(&subjects, "%s/%s,", key.namespace_name, key.name);
    }
    static_assert(WIRE_PROBLEM_SUBJECTS_BYTES_MAX >= WIRE_PROBLEM_MESSAGE_BYTES_MAX,
                  "the subjects fit if the message does");
    const bool fits = text.size_bytes <= WIRE_PROBLEM_MESSAGE_BYTES_MAX;
    agent_problem_about(agent, PREDECESSOR_PROBLEM, PROBLEM_WARNING,
                        fits ? buf_text(&subjects) : "", fits ? buf_text(&text) : unknown);
}

/* A problem has no subjects if there are too many, or if its node runs 0.4.0. It may then concern
 * any PVC, and waiting is safer than starting one with an empty volume. */
static bool problem_concerns(const struct wire_problem *problem, const char *claim_key)
{
    buf_auto_t subjects = BUF_INIT, name = BUF_INIT;
    struct model_key key;
    if (!bytes_equal_string(problem->reason, PREDECESSOR_PROBLEM) ||
        problem->message.size_bytes == 0)
        return false;
    if (problem->subjects.size_bytes == 0 || !model_key_parse(claim_key, &key))
        return true;
    buf_append_bytes(&subjects, problem->subjects);
    buf_printf(&name, "%s/%s", key.namespace_name, key.name);
    return subjects_have(buf_text(&subjects), buf_text(&name));
}

/* ---- The choice between an empty volume and the copies */

struct predecessors {
    struct agent *agent;
    const char *claim_key;
    struct model_key key;
    json_t *peers; /* The IDs of those to query, by name. 0 if the peer is down. */
    struct model_copy_choice choice;
    struct error advice; /* About the newest copy. */
};

/* Returns true if this copy is the newest so far. The real epochs were lost with the PVC, so it
 * uses substitutes that rank above the empty volume's epoch of 0. */
static bool is_newest_predecessor(struct predecessors *search, bool is_last, uint64_t changed_ms)
{
    const struct model_copy copy = {.epoch = is_last ? 2 : 1, .position = changed_ms};
    if (model_copy_choose(&search->choice, copy) != MODEL_COPY_NEWER)
        return false;
    search->advice = ERROR_INIT;
    return true;
}

static void weigh_unknown(struct predecessors *search, const char *node, const char *why)
{
    if (is_newest_predecessor(search, true, MODEL_COPY_UNKNOWN))
        error_set(&search->advice, ERROR_UNAVAILABLE,
                  "node %s may have earlier data of this PVC: %.800s", node, why);
}

static void weigh_volume(struct predecessors *search, const char *node, const char *volume,
                         bool is_last, uint64_t changed_ms)
{
    if (is_newest_predecessor(search, is_last, changed_ms))
        error_set_cause(&search->advice, ERROR_CONFLICT, CAUSE_EARLIER_CLAIM,
                        "node %s has the data of an earlier PVC of this name; run `shoal volume "
                        "adopt %s %s -n %s%s`, or delete that volume to start empty",
                        node, volume, search->key.name, search->key.namespace_name,
                        string_equal(node, search->agent->name) ? "" : " --replace");
}

static void weigh_replica(struct predecessors *search, const char *node, uint64_t changed_ms)
{
    if (is_newest_predecessor(search, false, changed_ms))
        error_set_cause(&search->advice, ERROR_CONFLICT, CAUSE_EARLIER_CLAIM,
                        "node %s has a replica of an earlier PVC of this name, which you can "
                        "adopt or delete as an orphaned volume within 10 minutes",
                        node);
}

static bool weigh_own_volume(void *context, const char *name, struct bytes about)
{
    struct predecessors *search = context;
    const char *data_dir = search->agent->options->data_dir;
    struct volume_inquiry inquiry;
    buf_auto_t path = BUF_INIT;
    volume_manifest_decode(about, &inquiry.manifest);
    if (!string_equal(inquiry.manifest.pvc, search->claim_key) ||
        !volume_find(data_dir, name, &path))
        return true;
    if (!volume_facts_assess(search->agent, name, &inquiry))
        weigh_unknown(search, search->agent->name, "a related object is quarantined");
    else if (inquiry.manifest.loss != VOLUME_NOT_LOST)
        weigh_volume(search, search->agent->name, name, inquiry.manifest.loss == VOLUME_LOST_LAST,
                     volume_measure(data_dir, name, 0, EXAMINE_MS_MAX).changed_wall_ms);
    return true;
}

static bool weigh_own_replica(void *context, const struct replica *replica)
{
    struct predecessors *search = context;
    struct volume_inquiry inquiry;
    if (string_equal(replica->pvc, search->claim_key) &&
        volume_facts_replica_is_lost(search->agent, replica, &inquiry))
        weigh_replica(search, search->agent->name, replica->instant_wall_ms);
    return true;
}

static void list_peers_to_ask(void *owner, void *context)
{
    const struct agent *agent = owner;
    const struct predecessors *search = context;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        const struct bytes name = member->record->name;
        const struct core_member_details details = core_member_details(agent->core, member->node);
        const bool is_up = member->status == CORE_MEMBER_ALIVE;
        for (size_t i = 0; i < details.problems_count; i++)
            if (!member->self && (is_up || core_member_is_listed(agent->core, member)) &&
                problem_concerns(&details.problems[i], search->claim_key))
                json_object_setn_new(search->peers, (const char *)name.data, name.size_bytes,
                                     json_integer(is_up ? (json_int_t)member->node : 0));
    }
}

/* The field is absent from replicas, and from volumes that the peer has not assessed. */
static bool may_be_predecessor(const struct predecessors *search, const json_t *copy)
{
    return !json_is_false(field_at(copy, "lostClaim")) &&
           string_equal(field_text(copy, "claim"), search->claim_key);
}

static void weigh_peer(struct predecessors *search, const char *name, uint64_t node)
{
    struct jobs *jobs = search->agent->jobs;
    struct http_exchange *exchange = NULL;
    struct error error = ERROR_INIT;
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/volumes/here");
    buf_auto_t body = {.limit_bytes = LISTING_BYTES_MAX};
    if (node == 0)
        error_set(&error, ERROR_UNAVAILABLE,
                  "it is down. Bring it back, or give up its data with `shoal node remove %s`",
                  name);
    else if (peer_get(jobs, node, &target, LISTING_MS_MAX, jobs_closing(jobs), &exchange, &error) ==
             0)
        (void)http_read_all(exchange, LISTING_BYTES_MAX, &body, &error);
    http_end(exchange);
    json_auto_t *disk = json_loads(buf_text(&body), 0, NULL);
    if (disk == NULL)
        weigh_unknown(search, name, error.code != ERROR_NONE ? error.message : "invalid response");
    JSON_ARRAY_FOREACH (volume, field_at(disk, "volumes"))
        if (may_be_predecessor(search, volume))
            weigh_volume(search, name, field_text(volume, "name"), field_true(volume, "lastBound"),
                         (uint64_t)field_number(volume, "changedMs", 0));
    JSON_OBJECT_FOREACH (volume, replica, field_at(disk, "replicated"))
        if (may_be_predecessor(search, replica))
            weigh_replica(search, name, (uint64_t)field_number(replica, "changedMs", 0));
}

int predecessor_check(struct agent *agent, const char *claim_key, struct error *error)
{
    json_auto_t *peers = json_object();
    struct predecessors search = {.agent = agent, .claim_key = claim_key, .peers = peers};
    (void)model_key_parse(claim_key, &search.key);
    (void)model_copy_choose(&search.choice, (struct model_copy){.is_usable = true});
    /* Replicas come first, because one may become an orphaned volume meanwhile. */
    replica_each(agent->options->data_dir, weigh_own_replica, &search);
    if (volume_each(agent->options->data_dir, weigh_own_volume, &search, error) < 0)
        return -1;
    jobs_call(agent->jobs, list_peers_to_ask, &search);
    JSON_OBJECT_FOREACH (name, node, peers)
        weigh_peer(&search, name, (uint64_t)json_integer_value(node));
    if (!search.choice.passes_over)
        return 0;
    *error = search.advice;
    return -1;
}
