/* Leases for pods with stable names (StatefulSets). Two pods of one name must never run at once,
 * even during a partition. Such a pod starts only after a majority of the voters grants this node a
 * lease on its name (proto/registers.md 5), and stops before the lease expires.
 *
 * The lease is extended every second, which waits for no disk (docs/adr/0189). After 9 s without a
 * majority the pod is stopped. The shim, which runs even without the agent, kills it 1 s before
 * another node can get the lease.
 *
 * The successor of a dead node assigns the slot as usual and reports that it is waiting for the
 * lease. The lease of a stopped pod is released, so that the next pod starts immediately.
 *
 * A pod needs no lease if one of its PersistentVolumeClaims binds it to a node, because it cannot
 * run elsewhere. If that volume fails over automatically, it has a lease of its own
 * (volumes/fencing.c).
 *
 * A pod that its StatefulSet has orphaned keeps its lease (docs/adr/0183).
 *
 * The pods of a CronJob with concurrencyPolicy Forbid follow the same rules, with one lease per
 * CronJob (docs/adr/0067). Parallel pods share that lease in the name of their Job, and each holds
 * a second lease on its slot. */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/core/controllers/claims/constraints.h"
#include "src/core/controllers/lifecycle/lease_stops.h"
#include "src/core/controllers/lifecycle/lifecycle.h"
#include "src/core/controllers/state/pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/replication.h"

struct control_lease {
    TAILQ_ENTRY(control_lease) link;
    struct control_pod *pod; /* NULL if the pod is gone and the lease is to be released. */
    uint8_t pod_uid[16];
    char *name;
    uint64_t ticket; /* Identifies the outstanding request; 0 if there is none. */
    enum control_lease_outcome outcome;
    uint64_t token;                   /* Token of the last lease grant; 0 if never granted. */
    struct wire_chosen_ballot ballot; /* Of the last grant; zeroed if it cannot be extended. */
    bool is_extending;                /* The last request was an extension. */
    bool is_assumed;         /* The pod was adopted, and only the shim knows when its lease ends. */
    boot_ms_t until_boot_ms; /* The pod may run until this time; 0 if it may not run. */
    boot_ms_t next_request_boot_ms; /* When to send the next lease request. */
    boot_ms_t start_boot_ms;        /* The pod does not start before this time. */
    bool shared;                    /* The holder is the Job, not the pod. */
    uint64_t again_ms;              /* The retry delay; 0 unless the last request failed. */
    char holder[64]; /* The node that holds the lease if it is taken; may be truncated. */
};

/* A pod is killed this long before its lease expires. */
#define KILL_MS 1000
/* Retry delay while another pod holds the lease. An exiting pod releases it within milliseconds;
 * otherwise it expires within seconds. */
#define AGAIN_MS     50
#define AGAIN_MS_MAX 1000

/* ---- Lease requests */

/* Returns the lease name: "pods/default/web-0", "cronjobs/default/backup", or
 * "cronjobs/default/backup/3" for a slot. */
static char *name_of(const struct control_pod *pod, const struct wire_assignment *assignment,
                     bool shared)
{
    const struct control_workload *workload = pod->workload;
    const char *slash = strchr(workload->key, '/');
    buf_auto_t name = BUF_INIT;
    ASSERT(slash != NULL);
    if (workload->cron_lease == NULL) {
        buf_append_text(&name, "pods");
        buf_append(&name, slash, strcspn(slash + 1, "/") + 2);
        buf_append(&name, assignment->pod_name.data, assignment->pod_name.size_bytes);
    } else if (workload->runs_parallel && !shared) {
        buf_printf(&name, "%s/%" PRIu32, workload->cron_lease, pod->ordinal);
    } else {
        buf_append_text(&name, workload->cron_lease);
    }
    return mem_strdup(buf_text(&name));
}

static struct control_lease *lease_new(const struct reconcile_context *ctx, struct control_pod *pod,
                                       const struct wire_assignment *assignment, bool shared)
{
    struct control_lease *lease = MEM_NEW(struct control_lease);
    lease->pod = pod;
    lease->shared = shared;
    lease->name = name_of(pod, assignment, shared);
    memcpy(lease->pod_uid, shared ? pod->workload->uid : pod->uid, sizeof(lease->pod_uid));
    TAILQ_INSERT_TAIL(&ctx->control->leases, lease, link);
    return lease;
}

static void leases_new(const struct reconcile_context *ctx, struct control_pod *pod,
                       const struct wire_assignment *assignment)
{
    pod->lease = lease_new(ctx, pod, assignment, false);
    if (pod->workload->runs_parallel)
        pod->run_lease = lease_new(ctx, pod, assignment, true);
}

static void lease_free(struct control *control, struct control_lease *lease)
{
    TAILQ_REMOVE(&control->leases, lease, link);
    mem_free(lease->name);
    mem_free(lease);
}

void leases_free(struct control *control)
{
    while (!TAILQ_EMPTY(&control->leases))
        lease_free(control, TAILQ_FIRST(&control->leases));
}

/* Sends a lease request. The holder ID is "NODE/POD-UID". The node ID lets others report where the
 * pod runs. The UID keeps two pods of one name on the same node from sharing the lease. */
static void send_request(const struct reconcile_context *ctx, struct control_lease *lease,
                         enum control_lease_verb verb)
{
    buf_auto_t holder = BUF_INIT;
    if (lease->shared)
        buf_append_text(&holder, "job/");
    else
        buf_printf(&holder, "%016" PRIx64 "/", ctx->control->config.node);
    for (int i = 0; i < 16; i++)
        buf_printf(&holder, "%02x", lease->pod_uid[i]);
    const struct control_lease_request request = {
        .ticket = verb == CONTROL_LEASE_RELEASE ? 0 : ++ctx->control->tickets_count,
        .verb = verb,
        .name = bytes_of_string(lease->name),
        .holder = bytes_of_buf(&holder),
        .token = lease->token,
        .duration_ms = LEASE_MS,
        .ballot = lease->ballot,
    };
    lease->is_extending = verb == CONTROL_LEASE_EXTEND;
    lease->ticket = request.ticket; /* Set first, because the response may be synchronous. */
    ctx->output->request_lease(ctx->output->context, &request);
}

static struct control_lease *find_by_ticket(struct control *control, uint64_t ticket)
{
    struct control_lease *lease = NULL;
    TAILQ_FOREACH (lease, &control->leases, link)
        if (lease->ticket == ticket)
            return lease;
    return NULL;
}

static void note_grant(struct control_lease *lease, const struct control_lease_response *response,
                       boot_ms_t now_boot_ms)
{
    boot_ms_t until_boot_ms = response->until_boot_ms;
    /* The lease's previous holder may have completed the Job. Delay the start until that result can
     * arrive. */
    if (lease->again_ms != 0 && lease->pod != NULL && lease->pod->workload->cron_lease != NULL)
        lease->start_boot_ms = now_boot_ms + LEASE_RENEW_MS;
    if (!lease->is_extending)
        lease->token = response->token;
    /* A pod that started on a nearly used-up grant would soon be stopped. */
    bool is_stale = until_boot_ms < now_boot_ms + LEASE_MS - LEASE_RENEW_MS;
    bool awaits_extension = is_stale && response->ballot.counter != 0 && lease->pod != NULL &&
                            lease->pod->state == POD_ASSIGNED;
    if (until_boot_ms != 0 && !awaits_extension) {
        lease->until_boot_ms = until_boot_ms;
        lease->is_assumed = false;
    }
    lease->ballot = response->ballot;
    lease->again_ms = 0;
    if (is_stale)
        lease->next_request_boot_ms = now_boot_ms;
    else if (lease->ballot.counter != 0) /* All extensions of a node share a wakeup. */
        lease->next_request_boot_ms = now_boot_ms - now_boot_ms % LEASE_EXTEND_MS + LEASE_EXTEND_MS;
    else
        lease->next_request_boot_ms = now_boot_ms + LEASE_RENEW_MS;
}

void control_on_lease_response(struct control *control,
                               const struct control_lease_response *response, boot_ms_t now_boot_ms)
{
    struct control_lease *lease = find_by_ticket(control, response->ticket);
    if (lease == NULL) {
        fencing_note_extension(control, response, now_boot_ms);
        attachments_note_extension(control, response, now_boot_ms);
        return;
    }
    lease->ticket = 0;
    lease->outcome = response->outcome;
    TEXT_FORMAT(lease->holder, "%.*s", (int)response->holder.size_bytes,
                (const char *)response->holder.data);
    if (response->outcome == CONTROL_LEASE_GRANTED) {
        note_grant(lease, response, now_boot_ms);
    } else {
        lease->again_ms = (uint32_t)backoff_next_ms(lease->again_ms, AGAIN_MS, AGAIN_MS_MAX);
        lease->next_request_boot_ms = now_boot_ms + lease->again_ms;
    }
    if (lease->pod != NULL)
        workload_schedule(control, lease->pod->workload, now_boot_ms);
    else
        control->has_orphaned_leases = true;
}

void lease_detach(struct control *control, struct control_pod *pod)
{
    if (pod->lease == NULL)
        return;
    if (pod->run_lease != NULL)
        pod->run_lease->pod = NULL;
    pod->lease->pod = NULL;
    pod->lease = pod->run_lease = NULL;
    control->has_orphaned_leases = true;
}

void leases_release_orphaned(const struct reconcile_context *ctx)
{
    struct control_lease *lease = TAILQ_FIRST(&ctx->control->leases);
    ctx->control->has_orphaned_leases = false;
    while (lease != NULL) {
        struct control_lease *next = TAILQ_NEXT(lease, link);
        /* A lease with a pending request is handled after the response. */
        if (lease->pod == NULL && lease->ticket == 0) {
            /* Do not release a shared lease, which other pods may use. */
            if (lease->token != 0 && !lease->shared)
                send_request(ctx, lease, CONTROL_LEASE_RELEASE);
            lease_free(ctx->control, lease);
        }
        lease = next;
    }
}

/* ---- Pods */

static boot_ms_t until_of(const struct control_pod *pod)
{
    const struct control_lease *run = pod->run_lease;
    return run != NULL && run->until_boot_ms < pod->lease->until_boot_ms
               ? run->until_boot_ms
               : pod->lease->until_boot_ms;
}

bool lease_allows(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (pod->lease == NULL)
        return !pod->workload->leased;
    bool is_early = pod->state == POD_ASSIGNED &&
                    (now_boot_ms < pod->lease->start_boot_ms ||
                     (pod->run_lease != NULL && now_boot_ms < pod->run_lease->start_boot_ms));
    return !is_early && now_boot_ms + LEASE_STOP_MS < until_of(pod);
}

uint64_t lease_spare_ms(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    boot_ms_t until_boot_ms = pod->lease != NULL ? until_of(pod) : pod->limit_boot_ms;
    if (pod->lease == NULL && (until_boot_ms == 0 || until_boot_ms == BOOT_MS_NEVER))
        return UINT64_MAX;
    boot_ms_t needed_boot_ms = ctx->view->now.boot_ms + LEASE_STOP_MS;
    return until_boot_ms > needed_boot_ms ? until_boot_ms - needed_boot_ms : 0;
}

/* Returns true if the pod was started with a lease. Checks the pod's own version too, because the
 * current version may need no lease. */
static bool was_leased(const struct reconcile_context *ctx, const struct control_pod *pod,
                       const struct wire_assignment *assignment)
{
    struct version version = {.spec = NULL};
    bool leased = pod->workload->leased;
    if (!leased && pod->workload->has_leased_name &&
        version_of(ctx->view, pod->workload, assignment, &version))
        leased = !volumes_pin_pod(ctx->view, version.spec, pod->ordinal);
    version_fini(&version);
    return leased;
}

/* Assumes a full lease. Until it is renewed, only the shim knows the adopted pod's real expiry. */
void lease_adopt(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct wire_assignment *assignment)
{
    if (pod->lease != NULL || !was_leased(ctx, pod, assignment))
        return;
    leases_new(ctx, pod, assignment);
    pod->lease->until_boot_ms = ctx->view->now.boot_ms + LEASE_MS;
    pod->lease->is_assumed = true;
    if (pod->run_lease != NULL) {
        pod->run_lease->until_boot_ms = pod->lease->until_boot_ms;
        pod->run_lease->is_assumed = true;
    }
}

/* Appends why the pod is still waiting for its lease. Appends nothing if a response may arrive
 * soon. */
static void put_reason(const struct control_lease *lease, const struct wire_assignment *assignment,
                       struct buf *text)
{
    int chars = (int)assignment->pod_name.size_bytes;
    const char *name = (const char *)assignment->pod_name.data;
    if (lease->again_ms <= AGAIN_MS || lease->outcome == CONTROL_LEASE_GRANTED)
        return;
    if (lease->pod->workload->cron_lease != NULL) {
        buf_printf(text, "the CronJob forbids concurrent runs, and %s (see shoal lease list)",
                   lease->outcome == CONTROL_LEASE_UNDECIDED
                       ? "no majority of the lease voters is reachable"
                       : "another pod holds the lease");
        return;
    }
    if (lease->outcome == CONTROL_LEASE_UNDECIDED) {
        buf_printf(text,
                   "%.*s may be running elsewhere: no majority of the lease voters is reachable "
                   "(see shoal lease list)",
                   chars, name);
        return;
    }
    buf_printf(text,
               "%.*s may still be running on %s: it starts here once it has stopped there, or %d s "
               "after that node was last seen",
               chars, name, lease->holder, LEASE_MS / 1000);
}

static void explain(const struct reconcile_context *ctx, const struct control_pod *pod,
                    const struct wire_assignment *now)
{
    buf_auto_t text = BUF_INIT;
    if (pod->run_lease != NULL)
        put_reason(pod->run_lease, now, &text);
    if (text.size_bytes == 0)
        put_reason(pod->lease, now, &text);
    if (text.size_bytes > 0 && (text.size_bytes != now->message.size_bytes ||
                                memcmp(text.data, now->message.data, text.size_bytes) != 0)) {
        struct wire_assignment assignment = *now;
        assignment.reason =
            bytes_of_string(pod->workload->cron_lease != NULL ? "WaitingForLease" : "NameInUse");
        assignment.message = bytes_of_buf(&text);
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
}

static boot_ms_t kill_time(boot_ms_t until_boot_ms)
{
    if (until_boot_ms == BOOT_MS_NEVER)
        return BOOT_MS_NEVER;
    return until_boot_ms > KILL_MS ? until_boot_ms - KILL_MS : 1;
}

void lease_limit_pod(const struct reconcile_context *ctx, struct control_pod *pod)
{
    boot_ms_t until_boot_ms =
        min_u64(fencing_until(ctx->control, pod), attachments_until(ctx->control, pod));
    if (pod->lease != NULL &&
        (pod->lease->is_assumed || (pod->run_lease != NULL && pod->run_lease->is_assumed)))
        return;
    if (pod->lease != NULL && until_of(pod) < until_boot_ms)
        until_boot_ms = until_of(pod);
    if (until_boot_ms == 0 || until_boot_ms == pod->limit_boot_ms)
        return;
    pod->limit_boot_ms = until_boot_ms;
    effects_pod_until(ctx->output->effects, pod->uid, kill_time(until_boot_ms));
}

void lease_stop_pod(const struct reconcile_context *ctx, struct control_pod *pod,
                    boot_ms_t until_boot_ms, const char *reason)
{
    boot_ms_t kill_boot_ms = kill_time(until_boot_ms);
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    uint64_t left_ms = kill_boot_ms > now_boot_ms ? kill_boot_ms - now_boot_ms : 1;
    if (pod->grace_ms > left_ms)
        pod->grace_ms = left_ms;
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (now != NULL && pod->state == POD_STARTED) {
        struct wire_assignment assignment = *now;
        lease_stops_record(ctx, &assignment, reason);
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
    pod_stop(ctx, pod, reason);
}

static enum control_lease_verb next_verb(const struct control_lease *lease, boot_ms_t now_boot_ms)
{
    bool is_granted = lease->outcome == CONTROL_LEASE_GRANTED;
    /* The retries end with the lease, because the voters may hear a node that cannot hear them. */
    bool retries = lease->is_extending && lease->outcome == CONTROL_LEASE_UNDECIDED &&
                   now_boot_ms < lease->until_boot_ms;
    if (lease->ballot.counter != 0 && (is_granted || retries))
        return CONTROL_LEASE_EXTEND;
    /* A shared lease is reacquired instead of renewed, because other pods change its token. */
    return is_granted && !lease->shared ? CONTROL_LEASE_RENEW : CONTROL_LEASE_ACQUIRE;
}

static void request_if_due(const struct reconcile_context *ctx, struct control_lease *lease,
                           bool started)
{
    struct control_workload *workload = lease->pod->workload;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    bool is_due = lease->ticket == 0 && lease->next_request_boot_ms <= now_boot_ms;
    if (is_due && !started && workload->cron_lease != NULL && ctx->view->lacks_majority) {
        /* Wait for a majority, so that this node first learns whether others completed the run
         * during the partition. */
        lease->outcome = CONTROL_LEASE_UNDECIDED;
        lease->again_ms = AGAIN_MS_MAX;
        lease->next_request_boot_ms = now_boot_ms + AGAIN_MS_MAX;
    } else if (is_due) {
        send_request(ctx, lease, next_verb(lease, now_boot_ms));
    }
    if (lease->ticket == 0)
        workload_schedule(ctx->control, workload, lease->next_request_boot_ms);
}

static void reconcile_pod(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    if (assignment == NULL)
        return;
    bool started = pod->state != POD_ASSIGNED;
    if (started) /* The pod may have started before its workload required leases. */
        lease_adopt(ctx, pod, assignment);
    if (pod->lease == NULL)
        leases_new(ctx, pod, assignment);
    struct control_lease *lease = pod->lease;
    if (pod->run_lease != NULL)
        request_if_due(ctx, pod->run_lease, started);
    /* Acquire the lease that the Job's pods share before the pod's own, so that two Jobs cannot
     * deadlock. */
    if (started || pod->run_lease == NULL || pod->run_lease->outcome == CONTROL_LEASE_GRANTED)
        request_if_due(ctx, lease, started);
    if (!started) {
        explain(ctx, pod, assignment);
        return;
    }
    lease_limit_pod(ctx, pod);
    if (pod_is_stopping(pod))
        return; /* Keep renewing the lease until the pod has exited. */
    if (lease_allows(ctx, pod))
        workload_schedule(ctx->control, pod->workload, until_of(pod) - LEASE_STOP_MS);
    else
        lease_stop_pod(
            ctx, pod, until_of(pod),
            "no majority of the lease voters is reachable: a pod of the same name may start "
            "elsewhere");
}

void leases_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        bool begun = pod->state != POD_ASSIGNED ||
                     (pod->sequence == 0 && pod->intent_until_boot_ms <= ctx->view->now.boot_ms);
        if (begun && !pod_is_finished(pod) && (workload->leased || pod->lease != NULL))
            reconcile_pod(ctx, pod);
    }
}
