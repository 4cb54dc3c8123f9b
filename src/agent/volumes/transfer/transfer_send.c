/* The sending side of transfer_receive.c. It compares a capture of the volume with the receiver's
 * copy, and streams the difference. */
#include "src/agent/volumes/transfer/transfer_send.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_request.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/fetch.h"
#include "src/agent/volumes/transfer/move_send.h"
#include "src/agent/volumes/transfer/volume_stream.h"
#include "volume/sender.h"

struct sending {
    struct agent *agent;
    struct api_volume_delta wanted;
    struct model_binding binding; /* As it was when the request arrived. */
    struct volume_delta header;
    const atomic_bool *cancelled;
    bool is_base_unknown;
    void *stream;

    /* The event loop fills these in while the job waits. */
    struct capture_hold *hold;
    bool awaits_capture;
    uv_sem_t captured;
    const struct capture *capture;
    struct error failure;
};

/* ---- On the event loop */

static uint64_t moving_to(const struct api_volume_delta *wanted)
{
    return wanted->source == API_VOLUME_STOPPED ? wanted->to : 0;
}

static void end_wait(struct sending *sending, const struct error *error)
{
    if (error != NULL)
        sending->failure = *error;
    sending->awaits_capture = false;
    uv_sem_post(&sending->captured);
}

static void on_captured(void *user, const struct capture *capture, const struct error *error)
{
    struct sending *sending = user;
    if (capture != NULL) {
        sending->capture = capture;
        sending->header.instant_wall_ms = capture->instant.wall_ms;
    }
    end_wait(sending, error);
}

static void on_revoked(void *user)
{
    struct sending *sending = user;
    struct error error = ERROR_INIT;
    (void)capture_check(sending->capture, &error);
    pvc_warn(sending->agent, sending->header.pvc, "SnapshotFailed", error.message);
    volume_stream_abort(sending->stream, &error);
}

static void cancel(void *context)
{
    struct sending *sending = context;
    if (!sending->awaits_capture)
        return;
    capture_release(sending->hold);
    sending->hold = NULL;
    end_wait(sending, &(struct error){.code = ERROR_UNAVAILABLE, .message = "canceled"});
}

static void request_capture(void *owner, void *context)
{
    struct sending *sending = context;
    const struct capture_request request = {.claim_key = sending->header.pvc,
                                            .age_ms_max = sending->wanted.age_ms_max,
                                            .keep_ms = sending->wanted.keep_ms,
                                            .on_revoked = on_revoked};
    sending->awaits_capture = true;
    if (atomic_load(sending->cancelled) || sending->agent->closing)
        cancel(sending);
    else
        sending->hold = capture_acquire(owner, &request, on_captured, sending);
}

/* After a failover, an adoption or a canceled move, what was read may not be the PVC's data. */
static void check_binding(void *owner, void *context)
{
    struct sending *sending = context;
    uint64_t to = moving_to(&sending->wanted);
    struct model_binding now;
    if (volume_send_check(owner, sending->header.pvc, to, sending->wanted.revision, &now,
                          &sending->failure) == 0 &&
        (now.epoch != sending->binding.epoch ||
         !ARRAY_EQUAL(now.claim_uid, sending->binding.claim_uid) ||
         (to != 0 && now.revision != sending->binding.revision)))
        error_set(&sending->failure, ERROR_CONFLICT, "the PVC's binding has changed");
    else if (sending->capture != NULL)
        (void)capture_check(sending->capture, &sending->failure);
}

static void free_sending(void *context)
{
    struct sending *sending = context;
    capture_release(sending->hold);
    uv_sem_destroy(&sending->captured);
    mem_free(sending);
}

/* ---- In the job */

static int take_failure(const struct sending *sending, struct error *error)
{
    *error = sending->failure;
    return error->code == ERROR_NONE ? 0 : -1;
}

static int read_index(void *context, struct bytes *ret_piece, struct error *error)
{
    return http_read(context, ret_piece, error);
}

static int find_base(struct sending *sending, struct volume_sender *sender, struct error *error)
{
    const struct api_volume_delta *wanted = &sending->wanted;
    struct http_exchange *exchange = NULL;
    if (volume_sender_find_base(sender, wanted->base_digest))
        return 0;
    sending->is_base_unknown = !wanted->is_indexed;
    if (sending->is_base_unknown)
        return error_set(error, ERROR_NOT_FOUND, "the contents of the replica are not known");
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/volumes/index");
    peer_target_query(&target, "volume", sending->binding.volume);
    int result = peer_get(sending->agent->jobs, wanted->to, &target, TRANSFER_SILENCE_MS_MAX,
                          sending->cancelled, &exchange, error);
    if (result == 0)
        result = volume_sender_read_base(sender, wanted->base_digest,
                                         &(struct dirtree_source){read_index, exchange}, error);
    http_end(exchange);
    return result;
}

/* The base comes first, because a capture freezes the pods and grows older while it waits. */
static int prepare(struct sending *sending, struct volume_sender *sender, struct error *error)
{
    if (find_base(sending, sender, error) < 0)
        return -1;
    if (sending->wanted.source == API_VOLUME_CAPTURE) {
        jobs_call(sending->agent->jobs, request_capture, sending);
        uv_sem_wait(&sending->captured);
        if (take_failure(sending, error) < 0)
            return -1;
    }
    return volume_sender_scan(sender, sending->capture != NULL ? &sending->capture->tree : NULL,
                              &sending->header, error);
}

/* Takes ownership of `json`. */
static int write_line(int out_fd, json_t *json, struct error *error)
{
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    bool written =
        fd_write_all(out_fd, text, size_bytes) == 0 && fd_write_all(out_fd, "\n", 1) == 0;
    int result = written ? 0 : error_set_errno(error, errno, "cannot send the volume's data");
    json_decref(json);
    return result;
}

static int write_refusal(const struct sending *sending, int out_fd, struct error *error)
{
    json_t *message = json_string(error->message); /* NULL unless it is UTF-8. */
    char origin[17];
    TEXT_FORMAT(origin, "%016" PRIx64,
                volume_sender_origin(sending->agent->options->data_dir, sending->binding.volume));
    *error = ERROR_INIT;
    return write_line(out_fd,
                      json_pack("{s:o, s:b, s:s}", "error",
                                message != NULL ? message : json_string("?"), "unknownBase",
                                (int)sending->is_base_unknown, "origin", origin),
                      error);
}

/* The receiver applies nothing before the response has ended, so a late failure withdraws the
 * delta. */
static int write_delta(struct sending *sending, struct volume_sender *sender, int out_fd,
                       struct error *error)
{
    if (write_line(out_fd, volume_delta_encode(&sending->header), error) < 0 ||
        (sending->wanted.source != API_VOLUME_NOTHING &&
         volume_sender_send(sender, out_fd, error) < 0))
        return -1;
    jobs_call(sending->agent->jobs, check_binding, sending);
    if (take_failure(sending, error) < 0)
        return -1;
    if (moving_to(&sending->wanted) == 0)
        return 0;
    return volume_send_hand_over(sending->agent->options->data_dir, &sending->binding,
                                 sending->header.digest, error);
}

static int run_delta(void *context, int out_fd, const atomic_bool *cancelled, struct error *error)
{
    struct sending *sending = context;
    const char *data_dir = sending->agent->options->data_dir, *name = sending->binding.volume;
    struct volume_sender *sender = NULL;
    sending->cancelled = cancelled;
    bool is_ready =
        volume_sender_open(data_dir, name, sending->wanted.to, cancelled, &sender, error) == 0 &&
        prepare(sending, sender, error) == 0;
    int result = is_ready ? write_delta(sending, sender, out_fd, error)
                          : write_refusal(sending, out_fd, error);
    volume_sender_close(sender);
    return result;
}

int transfer_send_delta(void *context, const struct api_volume_delta *wanted,
                        void (*on_more)(void *user), void *user, void **ret_stream,
                        struct error *error)
{
    static const struct volume_producer producer = {
        .run = run_delta, .cancel = cancel, .free = free_sending, .sends_newlines = true};
    struct agent *agent = context;
    struct model_binding binding;
    if (volume_send_check(agent, wanted->pvc, moving_to(wanted), wanted->revision, &binding,
                          error) < 0)
        return -1;
    struct sending *sending = MEM_NEW(struct sending);
    *sending = (struct sending){.agent = agent,
                                .wanted = *wanted,
                                .binding = binding,
                                .header = {.created_wall_ms = binding.claim_created_wall_ms,
                                           .epoch = binding.epoch,
                                           .adopted_epoch = binding.adopted_epoch,
                                           .instant_wall_ms = agent_now().wall_ms,
                                           .sender = agent->identity.id,
                                           .is_live = wanted->source == API_VOLUME_LIVE ||
                                                      wanted->source == API_VOLUME_NOTHING}};
    TEXT_COPY(sending->header.pvc, wanted->pvc);
    model_uid_format(binding.claim_uid, sending->header.uid);
    sending->wanted.pvc = sending->header.pvc;
    ASSERT(uv_sem_init(&sending->captured, 0) == 0);
    if (volume_stream_open(agent, &producer, sending, on_more, user, ret_stream, error) < 0)
        return -1;
    sending->stream = *ret_stream;
    return 0;
}

/* ---- The index of a replica */

struct index_request {
    const char *data_dir;
    char volume[VOLUME_NAME_BYTES_MAX];
};

static int run_index(void *context, int out_fd, const atomic_bool *cancelled, struct error *error)
{
    const struct index_request *request = context;
    char data[16 << 10];
    ssize_t count = 0;
    fd_auto_t fd = replica_open_index(request->data_dir, request->volume, error);
    if (fd < 0)
        return -1;
    do
        count = fd_read_full(fd, data, sizeof(data));
    while (count > 0 && fd_write_all(out_fd, data, (size_t)count) == 0);
    return count == 0 ? 0 : error_set_errno(error, errno, "cannot send the index of the replica");
}

int transfer_send_index(void *context, const char *volume, void (*on_more)(void *user), void *user,
                        void **ret_stream, struct error *error)
{
    static const struct volume_producer producer = {.run = run_index, .free = mem_free};
    struct agent *agent = context;
    struct index_request *request = MEM_NEW(struct index_request);
    request->data_dir = agent->options->data_dir;
    TEXT_COPY(request->volume, volume);
    return volume_stream_open(agent, &producer, request, on_more, user, ret_stream, error);
}
