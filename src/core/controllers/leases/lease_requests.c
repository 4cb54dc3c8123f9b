/* Sends the requests that acquire, extend and release the leases of pods. renewal_and_expiry.c
 * decides what a lease permits.
 *
 * A lease has at most one outstanding request. An acquisition returns a ballot, with which the node
 * then extends the lease every second, without a disk write. If an extension is refused, for
 * example because the voters have changed, the node acquires the lease again. That needs no write
 * either, if the register already has a later ballot (proto/registers.md 5.7). A lease outlives its
 * pod until its release is decided. */
#include "src/core/controllers/leases/lease_requests.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/lease_stops.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* Limits the outstanding releases. If the voters do not respond, they could otherwise take up all
 * register operations, and block the extensions that keep pods running. */
#define RELEASES_MAX 32

/* ---- Lease requests */

/* Returns the lease name: "pods/default/web-0", "cronjobs/default/backup", or
 * "cronjobs/default/backup/3" for a slot. */
static char *name_of(const struct control_workload *workload,
                     const struct wire_assignment *assignment, bool shared)
{
    const char *slash = strchr(workload->key, '/');
    buf_auto_t name = BUF_INIT;
    ASSERT(slash != NULL);
    if (workload->cron_lease == NULL) {
        buf_append_text(&name, "pods");
        buf_append(&name, slash, strcspn(slash + 1, "/") + 2);
        buf_append(&name, assignment->pod_name.data, assignment->pod_name.size_bytes);
    } else if (workload->runs_parallel && !shared) {
        buf_printf(&name, "%s/%" PRIu32, workload->cron_lease, assignment->slot.ordinal);
    } else {
        buf_append_text(&name, workload->cron_lease);
    }
    return mem_strdup(buf_text(&name));
}

static struct control_lease *lease_new(const struct reconcile_context *ctx,
                                       const struct control_workload *workload,
                                       struct control_pod *pod,
                                       const struct wire_assignment *assignment, bool shared)
{
    struct control_lease *lease = MEM_NEW(struct control_lease);
    lease->pod = pod;
    lease->shared = shared;
    lease->name = name_of(workload, assignment, shared);
    ARRAY_COPY(lease->pod_uid, shared ? workload->uid : assignment->pod_uid);
    TAILQ_INSERT_TAIL(&ctx->control->leases, lease, link);
    return lease;
}

void leases_new(const struct reconcile_context *ctx, const struct control_workload *workload,
                struct control_pod *pod, const struct wire_assignment *assignment)
{
    ASSERT(pod == NULL || (pod->lease == NULL && pod->run_lease == NULL));
    struct control_lease *own = lease_new(ctx, workload, pod, assignment, false);
    struct control_lease *run =
        workload->runs_parallel ? lease_new(ctx, workload, pod, assignment, true) : NULL;
    if (pod == NULL) {
        ctx->control->releases_due_boot_ms = 0;
        return;
    }
    pod->lease = own;
    pod->run_lease = run;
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
                         enum control_lease_verb verb, uint32_t duration_ms)
{
    /* A lease has at most one outstanding request. It is released only after its pod has exited,
     * and is then neither acquired nor extended. */
    ASSERT(lease->ticket == 0);
    ASSERT((verb == CONTROL_LEASE_RELEASE) == (lease->pod == NULL));
    ASSERT(verb != CONTROL_LEASE_EXTEND || lease->ballot.counter != 0);
    buf_auto_t holder = BUF_INIT;
    if (lease->shared)
        buf_append_text(&holder, "job/");
    else
        buf_printf(&holder, "%016" PRIx64 "/", ctx->control->config.node);
    for (int i = 0; i < 16; i++)
        buf_printf(&holder, "%02x", lease->pod_uid[i]);
    const struct control_lease_request request = {
        .ticket = ++ctx->control->tickets_count,
        .verb = verb,
        .name = bytes_of_string(lease->name),
        .holder = bytes_of_buf(&holder),
        .token = lease->token,
        .duration_ms = duration_ms,
        .ballot = lease->ballot,
    };
    lease->is_extending = verb == CONTROL_LEASE_EXTEND;
    lease->is_releasing = verb == CONTROL_LEASE_RELEASE;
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
    /* This node had to wait for a CronJob's lease, so the previous holder may just have completed
     * the very run that this pod would start. Delay the start until gossip can deliver that
     * result. */
    if (lease->again_ms != 0 && lease->pod != NULL && lease->pod->workload->cron_lease != NULL)
        lease->start_boot_ms = now_boot_ms + LEASE_RENEW_MS;
    if (!lease->is_extending) {
        lease->token = response->token;
        lease->duration_ms = response->duration_ms;
    }
    /* A lease counts from the start of its request, so a slow response grants little time, and a
     * join without a write grants none. A pod that started on such a grant might have to stop again
     * at once. A pod that has not started therefore waits for an extension, which is requested
     * immediately. */
    bool is_stale =
        until_boot_ms + LEASE_RENEW_MS < now_boot_ms + LEASE_HELD_MS(lease->duration_ms);
    bool awaits_extension = is_stale && response->ballot.counter != 0 && lease->pod != NULL &&
                            lease->pod->state == POD_ASSIGNED;
    if (until_boot_ms != 0 && !awaits_extension) {
        lease->until_boot_ms = until_boot_ms;
        lease->is_assumed = false;
    }
    lease->ballot = response->ballot;
    lease->again_ms = 0;
    /* Extensions are aligned to the clock, so that all leases of a node share one wakeup. */
    if (is_stale)
        lease->next_request_boot_ms = now_boot_ms;
    else if (lease->ballot.counter != 0)
        lease->next_request_boot_ms = now_boot_ms - now_boot_ms % LEASE_EXTEND_MS + LEASE_EXTEND_MS;
    else
        lease->next_request_boot_ms = now_boot_ms + LEASE_RENEW_MS;
}

static void note_outcome(struct control_lease *lease, const struct control_lease_response *response,
                         boot_ms_t now_boot_ms)
{
    lease->outcome = response->outcome;
    TEXT_FORMAT(lease->holder, "%.*s", BYTES_ARGS(response->holder));
    if (response->outcome == CONTROL_LEASE_GRANTED) {
        note_grant(lease, response, now_boot_ms);
    } else {
        lease->again_ms =
            (uint32_t)backoff_next_ms(lease->again_ms, LEASE_AGAIN_MS, LEASE_AGAIN_MS_MAX);
        lease->next_request_boot_ms = now_boot_ms + lease->again_ms;
    }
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
    if (response->holder.size_bytes > 0 && lease->pod != NULL && lease->pod->state != POD_ASSIGNED)
        lease->is_lost = true;
    note_outcome(lease, response, now_boot_ms);
    if (lease->pod != NULL)
        workload_schedule(control, lease->pod->workload, now_boot_ms);
    else
        control->releases_due_boot_ms = 0;
}

static bool is_same_holder(const struct control_lease *a, const struct control_lease *b)
{
    return ARRAY_EQUAL(a->pod_uid, b->pod_uid);
}

/* Returns true if the acquisition must wait for another lease of the same name on this node. There
 * are two cases that the voters would get wrong:
 *
 * - The same holder is releasing the lease. That release could take effect after the acquisition,
 *   and end the new lease.
 * - Another local pod of that name is still running. On a single node, a pod keeps running after
 *   its lease has expired, so the voters might grant the lease nevertheless. */
static bool awaits_namesake(const struct reconcile_context *ctx, const struct control_lease *lease)
{
    const struct control_lease *other = NULL;
    TAILQ_FOREACH (other, &ctx->control->leases, link) {
        if (!string_equal(other->name, lease->name))
            continue;
        if (is_same_holder(other, lease)
                ? other->is_releasing && other->ticket != 0
                : other->pod != NULL && other->pod->state != POD_ASSIGNED &&
                      lease->pod->state == POD_ASSIGNED)
            return true;
    }
    return false;
}

static enum control_lease_verb next_verb(const struct control_lease *lease, boot_ms_t now_boot_ms)
{
    bool is_granted = lease->outcome == CONTROL_LEASE_GRANTED;
    /* A request without a response is followed by an extension, but only until the lease ends. The
     * voters may be receiving this node's requests while their responses are lost. Further
     * extensions would then keep the lease from expiring, although its pod has already been
     * stopped. */
    bool retries = (lease->is_extending || lease->is_lengthening) &&
                   lease->outcome == CONTROL_LEASE_UNDECIDED && now_boot_ms < lease->until_boot_ms;
    if (lease->ballot.counter != 0 && (is_granted || retries))
        return CONTROL_LEASE_EXTEND;
    /* A shared lease is reacquired instead of renewed, because other pods change its token. */
    return is_granted && !lease->shared ? CONTROL_LEASE_RENEW : CONTROL_LEASE_ACQUIRE;
}

static void send_next(const struct reconcile_context *ctx, struct control_lease *lease,
                      uint32_t wanted_ms)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    enum control_lease_verb verb = next_verb(lease, now_boot_ms);
    struct control_lease_response own = {.outcome = CONTROL_LEASE_UNDECIDED};
    /* The pod of a CronJob does not request its lease while this node lacks a majority. The other
     * side of the partition may have completed the same run, and this node must have a chance to
     * learn that before it starts the pod. */
    const bool awaits_majority = lease->pod->state == POD_ASSIGNED &&
                                 lease->pod->workload->cron_lease != NULL &&
                                 ctx->view->lacks_majority;
    if (awaits_majority) {
        lease->again_ms = LEASE_AGAIN_MS_MAX;
    } else if (verb == CONTROL_LEASE_ACQUIRE && awaits_namesake(ctx, lease)) {
        own.outcome = CONTROL_LEASE_TAKEN;
        own.holder = node_find(ctx->view, ctx->control->config.node).name;
    } else {
        /* Making the lease longer takes a disk write, which may fail for as long as the voters'
         * disks are slow. Such a request is therefore sent only after a success. A failed one is
         * followed by an extension, which keeps the lease at its current length. */
        lease->is_lengthening = lease->outcome == CONTROL_LEASE_GRANTED && !lease->is_assumed &&
                                lease->duration_ms < wanted_ms;
        verb = lease->is_lengthening ? CONTROL_LEASE_ACQUIRE : verb;
        /* The real lease of an adopted pod may be about to end, with no time for a disk write. The
         * first request therefore asks for the minimum length, which the recorded lease satisfies
         * without one. */
        send_request(ctx, lease, verb,
                     verb != CONTROL_LEASE_ACQUIRE ? lease->duration_ms
                     : lease->is_assumed           ? LEASE_MS_MIN
                                                   : wanted_ms);
        return;
    }
    note_outcome(lease, &own, now_boot_ms);
}

void lease_request_if_due(const struct reconcile_context *ctx, struct control_lease *lease,
                          uint32_t wanted_ms)
{
    ASSERT(lease->pod != NULL && wanted_ms >= LEASE_MS_MIN && wanted_ms <= LEASE_MS_MAX);
    if (lease->ticket == 0 && lease->next_request_boot_ms <= ctx->view->now.boot_ms)
        send_next(ctx, lease, wanted_ms);
    if (lease->ticket == 0)
        workload_schedule(ctx->control, lease->pod->workload, lease->next_request_boot_ms);
}

/* ---- Releases */

void lease_detach(struct control *control, struct control_pod *pod)
{
    if (pod->lease == NULL)
        return;
    ASSERT(pod->lease->pod == pod && (pod->run_lease == NULL || pod->run_lease->pod == pod));
    if (pod->run_lease != NULL)
        pod->run_lease->pod = NULL;
    pod->lease->pod = NULL;
    pod->lease = pod->run_lease = NULL;
    control->releases_due_boot_ms = 0;
}

/* Returns true if another entry stands for the same lease, and so will release it. */
static bool is_still_used(const struct control *control, const struct control_lease *lease)
{
    const struct control_lease *other = NULL;
    TAILQ_FOREACH (other, &control->leases, link)
        if (other != lease && !other->is_releasing && is_same_holder(other, lease) &&
            string_equal(other->name, lease->name))
            return true;
    return false;
}

/* Releases the lease of a pod that is gone. If a release were lost, the next pod would have to wait
 * for the lease to expire, which can take minutes. It is therefore repeated until the voters decide
 * it, or any lease would have expired. Returns true if a request was sent. */
static bool release_lease(const struct reconcile_context *ctx, struct control_lease *lease,
                          bool may_send)
{
    struct control *control = ctx->control;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (lease->orphaned_boot_ms == 0)
        lease->orphaned_boot_ms = lease->next_request_boot_ms = now_boot_ms;
    if ((lease->is_releasing && lease->outcome != CONTROL_LEASE_UNDECIDED) ||
        now_boot_ms > lease->orphaned_boot_ms + LEASE_MS_MAX || is_still_used(control, lease)) {
        lease_free(control, lease);
        return false;
    }
    if (now_boot_ms < lease->next_request_boot_ms) {
        control->releases_due_boot_ms =
            min_u64(control->releases_due_boot_ms, lease->next_request_boot_ms);
        return false;
    }
    if (may_send)
        send_request(ctx, lease, CONTROL_LEASE_RELEASE, 0);
    return may_send;
}

void leases_release_orphaned(const struct reconcile_context *ctx)
{
    struct control_lease *lease = NULL, *next = NULL;
    size_t pending_count = 0;
    /* No timer is needed for the releases in progress, because each response causes another
     * call. */
    ctx->control->releases_due_boot_ms = BOOT_MS_NEVER;
    TAILQ_FOREACH (lease, &ctx->control->leases, link)
        pending_count += lease->pod == NULL && lease->ticket != 0;
    for (lease = TAILQ_FIRST(&ctx->control->leases); lease != NULL; lease = next) {
        next = TAILQ_NEXT(lease, link);
        if (lease->pod == NULL && lease->ticket == 0)
            pending_count += release_lease(ctx, lease, pending_count < RELEASES_MAX);
    }
}

bool control_is_releasing(const struct control *control)
{
    const struct control_lease *lease = NULL;
    const struct attachment *attachment = NULL;
    TAILQ_FOREACH (lease, &control->leases, link)
        if (lease->pod == NULL)
            return true;
    TAILQ_FOREACH (attachment, &control->attachments.list, link)
        if (attachment->lease.record.holder == control->config.node &&
            attachment->lease.record.lease_ms > LEASE_MS_MIN &&
            !attachment_is_in_use(control, attachment))
            return true;
    return false;
}
