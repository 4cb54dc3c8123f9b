#include "tests/unit/api/rig.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/pod_use.h"
#include "shoal/durability.h"
#include "shoal/problems.h"
#include "src/features/alerts/api/alerter.h"
#include "src/features/alerts/core/alerts.h"
#include "src/features/certificates/core/io.h"

/* ---- host callbacks */

static struct instant host_now(void *context)
{
    struct rig *rig = context;
    rig->now.sub_us += rig->look_us;
    rig->now.boot_ms += rig->now.sub_us / 1000;
    rig->now.wall_ms += rig->now.sub_us / 1000;
    rig->now.sub_us %= 1000;
    return rig->now;
}

static uint64_t host_turn(void *context)
{
    return ((struct rig *)context)->turn;
}

static bool host_is_busy(void *context)
{
    return ((struct rig *)context)->is_busy;
}

static void host_wake(void *context)
{
    /* rig_turn() polls the deadline instead. */
}

static void step(struct rig *rig, const struct event *event);

static void take_reply(struct rig *rig, const struct effect *effect)
{
    for (size_t i = 0; i < rig->submits_count; i++) {
        struct rig_submit *submit = &rig->submits[i];
        if (submit->id != effect->request)
            continue;
        submit->replied = true;
        submit->code = effect->code;
        buf_append_text(&submit->message, (const char *)effect->text.data);
        buf_append(&submit->object, effect->payload.data, effect->payload.size_bytes);
    }
}

static void start_pod(struct rig *rig, const struct effect *effect)
{
    struct wire_container_status container = {
        .name = {(const uint8_t *)"main", 4}, .state = WIRE_CONTAINER_STATE_RUNNING, .ready = true};
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                  .ready = true,
                                  .containers = &container,
                                  .containers_count = 1}};
    if (rig->pods_become != NULL)
        event.pod = *rig->pods_become;
    memcpy(rig->pod_uid, effect->pod_uid, sizeof(rig->pod_uid));
    memcpy(event.pod.pod_uid, effect->pod_uid, sizeof(event.pod.pod_uid));
    step(rig, &event);
}

void rig_report(struct rig *rig, const struct core_pod *pod)
{
    struct event event = {.kind = EVENT_POD_STATUS, .pod = *pod};
    memcpy(event.pod.pod_uid, rig->pod_uid, sizeof(event.pod.pod_uid));
    step(rig, &event);
}

static void stop_pod(struct rig *rig, const struct effect *effect)
{
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_RELEASED}};
    rig->stopped_grace_ms = effect->duration_ms;
    memcpy(event.pod.pod_uid, effect->pod_uid, sizeof(event.pod.pod_uid));
    if (!rig->pods_linger)
        step(rig, &event);
}

/* The node has all images. */
static void report_files(struct rig *rig, const struct effect *effect)
{
    struct pod_use use = {.needs_files = true};
    memcpy(use.pod_uid, effect->pod_uid, sizeof(use.pod_uid));
    step(rig, &(struct event){.kind = EVENT_POD_USE, .pod_use = &use});
}

static void trace(const struct rig *rig, const struct effect *effect)
{
    const struct api_event event = {effect->node, effect->direction,
                                    effect->key.size_bytes > 0 ? (const char *)effect->key.data
                                                               : "",
                                    (const char *)effect->text.data};
    if (rig->api != NULL)
        api_traced(rig->api, &event);
}

static void step(struct rig *rig, const struct event *event)
{
    struct effects effects = rig->effects;
    effects_init(&rig->effects);
    struct event input = *event;
    input.traces_messages = rig->api != NULL && api_is_tracing(rig->api);
    core_step(rig->core, rig->now, &input, &effects);
    /* These come first, because other effects start nested steps, whose writes are later. */
    for (size_t i = 0; i < effects.count && rig->on_persist != NULL; i++)
        if (effects.items[i].kind == EFFECT_PERSIST)
            rig->on_persist(&effects.items[i]);
    for (size_t i = 0; i < effects.count; i++) {
        const struct effect *effect = &effects.items[i];
        switch (effect->kind) {
        case EFFECT_PERSIST:
            if (effect->sequence > rig->sequence) /* Steps can nest. */
                rig->sequence = effect->sequence;
            break;
        case EFFECT_REPLY:
            take_reply(rig, effect);
            break;
        case EFFECT_NOTIFY:
            if (rig->api != NULL && !rig->loses_notifications)
                api_changed(rig->api, effect);
            break;
        case EFFECT_POD_START:
            if (rig->on_pod_effect != NULL)
                rig->on_pod_effect(effect);
            start_pod(rig, effect);
            break;
        case EFFECT_POD_STOP:
            if (rig->on_pod_effect != NULL)
                rig->on_pod_effect(effect);
            stop_pod(rig, effect);
            break;
        case EFFECT_TRACE:
            trace(rig, effect);
            break;
        case EFFECT_ADMIT:
            api_admit(rig->api, effect);
            break;
        case EFFECT_FEATURE:
            if (effect->feature == &alerts_core)
                alerter_execute(rig->api, effect);
            break;
        case EFFECT_OBJECT_EVENT:
            api_record_event(rig->api, effect);
            break;
        case EFFECT_SERVICES:
            (void)core_services(rig->core);
            break;
        case EFFECT_DATAGRAM:
        case EFFECT_STREAM:
            if (rig->on_send != NULL)
                rig->on_send(effect);
            break;
        case EFFECT_POD_RESIZE:
            if (rig->on_pod_effect != NULL)
                rig->on_pod_effect(effect);
            break;
        case EFFECT_POD_FETCH:
            report_files(rig, effect);
            break;
        case EFFECT_POD_UNTIL:
        case EFFECT_WATCH:
        case EFFECT_KEYS:
        case EFFECT_REPLICA_TASK:
        case EFFECT_FATAL:
            break;
        }
    }
    effects_fini(&effects);
    if (rig->api != NULL)
        api_stepped(rig->api);
}

static void host_submit(void *context, const struct core_request *request,
                        void (*reply)(void *user, enum error_code code, const char *message,
                                      struct bytes object),
                        void *user)
{
    struct rig *rig = context;
    struct event event = {.kind = EVENT_REQUEST, .request = *request};
    ASSERT(rig->submits_count < RIG_SUBMITS_MAX);
    rig->submits[rig->submits_count++] =
        (struct rig_submit){.id = ++rig->submits_made_count, .reply = reply, .user = user};
    event.request.id = rig->submits_made_count;
    rig->quorum_submits_count += request->commit == CORE_COMMIT_QUORUM;
    rig->last_ack = request->ack;
    step(rig, &event);
}

static void host_report(void *context, const struct event *event)
{
    step(context, event);
}

struct rig_log {
    size_t line;
    bool follow;
};

static int log_open_archive(void *context, const char *namespace_name, const char *archive,
                            const struct api_log_options *options, void **ret_log,
                            struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "cannot open %s/%s", namespace_name, archive);
}

static bool log_each(void *context, const char *namespace_name, const char *after,
                     log_source_visit visit, void *user)
{
    const struct rig *rig = context;
    bool is_after = after == NULL;
    for (size_t i = 0; i < rig->log_sources_count; i++) {
        const struct log_source *source = &rig->log_sources[i];
        if (is_after && string_equal(source->namespace_name, namespace_name) &&
            !visit(user, source))
            break;
        is_after = is_after || string_equal(source->archive, after);
    }
    return true;
}

static int log_open(void *context, const uint8_t pod_uid[static 16],
                    const struct api_log_options *options, void (*on_more)(void *user), void *user,
                    void **ret_log, struct error *error)
{
    struct rig *rig = context;
    if (options->container != NULL && !string_equal(options->container, "main"))
        return error_set(error, ERROR_NOT_FOUND, "no container %s in the pod", options->container);
    struct rig_log *log = MEM_NEW(struct rig_log);
    log->follow = options->follow;
    rig->on_more = on_more;
    rig->on_more_user = user;
    rig->logs_open_count++;
    *ret_log = log;
    return 0;
}

static int log_read(void *context, void *opened, struct buf *out, size_t size_bytes_max,
                    enum api_log_state *ret_state, struct error *error)
{
    const struct rig *rig = context;
    struct rig_log *log = opened;
    if (rig->log_is_empty) {
        *ret_state = API_LOG_END;
        return 0;
    }
    if (log->line < rig->log_stop_at)
        buf_printf(out, "line %zu\n", log->line++);
    *ret_state = log->line < rig->log_stop_at           ? API_LOG_MORE
                 : log->line < RIG_LINES || log->follow ? API_LOG_WAIT
                                                        : API_LOG_END;
    return 0;
}

static struct log_usage log_usage(void *context)
{
    return (struct log_usage){.archives_count = 0};
}

static void log_close(void *context, void *log)
{
    struct rig *rig = context;
    rig->logs_open_count--;
    rig->on_more = NULL;
    mem_free(log);
}

static void measure_prefetch(void *context, struct api_prefetch *ret_prefetch)
{
    *ret_prefetch = (struct api_prefetch){.used_bytes = 0};
}

static int image_begin(void *context, const char *namespace_name, void **ret_load,
                       struct error *error)
{
    struct rig *rig = context;
    if (rig->loads_open_count > 0)
        return error_set(error, ERROR_UNAVAILABLE, "another image is being loaded");
    rig->loads_open_count++;
    *ret_load = MEM_NEW(struct rig_load);
    return 0;
}

/* A piece that starts with '~' fills the queue. */
static bool image_write(void *context, void *load, struct bytes data,
                        void (*on_writable)(void *user), void *user)
{
    buf_append(&((struct rig_load *)load)->data, data.data, data.size_bytes);
    return data.data[0] != '~';
}

static void image_abort(void *context, void *load)
{
    struct rig *rig = context;
    rig->loads_open_count--;
    buf_fini(&((struct rig_load *)load)->data);
    mem_free(load);
}

static void image_finish(void *context, void *finished,
                         void (*done)(void *user, const char *references,
                                      const struct error *error),
                         void *user)
{
    struct rig *rig = context;
    struct rig_load *load = finished;
    load->done = done;
    load->user = user;
    ASSERT(rig->load == NULL);
    rig->load = load;
}

static void image_each(void *context, void (*each)(void *user, const struct api_image *image),
                       void *user)
{
    each(user, &(struct api_image){.id = "sha256:aa",
                                   .manifest_digest = "sha256:bb",
                                   .references = "web:1",
                                   .size_bytes = 10});
}

static void measure_limits(void *context, struct limits *ret_limits)
{
    struct rig *rig = context;
    *ret_limits = (struct limits){.of = {{0}}};
    core_measure_limits(rig->core, ret_limits);
    api_measure_limits(rig->api, ret_limits);
}

static void counter_each(void *context, void (*each)(void *user, const struct api_counter *counter),
                         void *user)
{
    each(user, &(struct api_counter){"datagrams_in", "Datagrams received.", 5, false});
    each(user, &(struct api_counter){"connections", "Connections now.", 2, true});
}

static int check_certificate(void *context, const char *chain, const char *key, struct error *error)
{
    return 0;
}

static void each_limit(void *context, api_limit_visit visit, void *user)
{
    visit(user, "slots", 3);
}

static void requests_each(void *context, api_requests_visit visit, void *user)
{
    static const uint64_t by_code[6] = {0, 0, 7, 0, 1, 0}, by_duration[12] = {5, 2, 1};
    static const uint32_t durations_ms[API_DURATIONS_COUNT] = {5, 10, 1000};
    visit(user, &(struct api_requests){.ingress = "shop/web",
                                       .host = "shop.example",
                                       .path = "/",
                                       .service = "shop/front",
                                       .by_code = by_code,
                                       .by_duration = by_duration,
                                       .durations_ms = durations_ms,
                                       .open_count = 3,
                                       .waiting_count = 2,
                                       .duration_ms = 1234});
}

wall_ms_t rig_certificate_end_wall_ms;

static bool read_validity(const char *chain, wall_ms_t *ret_begin_wall_ms,
                          wall_ms_t *ret_end_wall_ms)
{
    *ret_begin_wall_ms = RIG_WALL_0 - UINT64_C(80) * 86400000;
    *ret_end_wall_ms = rig_certificate_end_wall_ms;
    return true;
}

static void host_post(void *context, const char *url, struct bytes body,
                      void (*done)(void *user, const struct error *error), void *user)
{
    ((struct rig *)context)->host.post(context, url, body, done, user);
}

static const struct secrets_host secrets = {.read_validity = read_validity};

static void rejected_each(void *context,
                          void (*each)(void *user, const struct api_rejections *rejected),
                          void *user)
{
    each(user, &(struct api_rejections){"datagrams", "unknown key", 3});
    each(user, &(struct api_rejections){"streams", "forged", 1});
}

/* Keeps the most recent log message. */
static void host_log(void *context, const char *text)
{
    struct rig *rig = context;
    TEXT_COPY(rig->logged, text);
}

static void host_mark(void *context, const json_t *node)
{
    struct rig *rig = context;
    json_decref(rig->marked);
    rig->marked = json_deep_copy(node);
}

static void host_random(void *context, void *ret_data, size_t size_bytes)
{
    struct rig *rig = context;
    memset(ret_data, (uint8_t)++rig->secrets_made_count, size_bytes);
    *(uint8_t *)ret_data ^= (uint8_t)(rig->secrets_made_count >> 8); /* No secret may repeat. */
}

static bool host_await_last_requests(void *context, void (*done)(void *user), void *user)
{
    done(user);
    return true;
}

static void host_ignore(void *context)
{
}

static bool host_authority(void *context, struct buf *text)
{
    buf_append_text(text, "UEVN");
    return true;
}

static wall_ms_t host_authority_end(void *context)
{
    return ((const struct rig *)context)->authority_end_wall_ms;
}

static void key_make(void *context, struct wire_ring_key *ret_key)
{
    struct rig *rig = context;
    uint8_t id = ++rig->keys_made_count;
    *ret_key = (struct wire_ring_key){.fingerprint = UINT64_C(0x100) + id,
                                      .id = id,
                                      .changed = 1,
                                      .created_wall_ms = rig->now.wall_ms};
    memset(ret_key->secret, id, sizeof(ret_key->secret));
}

/* The rig has one authority, created when the rig starts. Data keys are numbered from
 * `data_key_first` to `data_key`, and the last one is used for sealing. */
bool rig_key_secret(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                    struct wire_ring_key *ret_key)
{
    const struct rig *rig = context;
    bool authority = purpose == WIRE_KEY_PURPOSE_AUTHORITY;
    uint64_t last = authority ? 0x80 : rig->data_key;
    uint64_t first = authority ? last : rig->data_key_first;
    uint64_t number = fingerprint == 0 ? last : fingerprint;
    if (number == 0 || number < first || number > last)
        return false;
    *ret_key = (struct wire_ring_key){
        .fingerprint = number, .id = 1, .purpose = purpose, .created_wall_ms = RIG_WALL_0};
    memset(ret_key->secret, (int)number, sizeof(ret_key->secret));
    return true;
}

static void give_key(struct rig *rig)
{
    struct wire_ring_key key, authority;
    struct wire_key_ring ring = {
        .keys = &key, .keys_count = 1, .others = &authority, .others_count = 1};
    struct buf encoded = BUF_INIT;
    struct error error = ERROR_INIT;
    key_make(rig, &key);
    ASSERT(rig_key_secret(rig, WIRE_KEY_PURPOSE_AUTHORITY, 0, &authority));
    key.phase = authority.phase = WIRE_KEY_PHASE_USED;
    authority.changed = key.changed;
    wire_key_ring_encode(&ring, &encoded);
    ASSERT(core_restore(rig->core, EFFECT_TABLE_KEYS, (struct bytes){(const uint8_t *)"ring", 4},
                        (struct bytes){encoded.data, encoded.size_bytes}, &error) == 0);
    buf_fini(&encoded);
}

static void key_each(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                     void *user)
{
    each(user, 1, false);
    each(user, 2, true);
}

static void snapshots(void *context, struct api_snapshot_stats *ret_stats)
{
    *ret_stats = (struct api_snapshot_stats){.freezes_count = 2, .frozen_ms = 1050};
}

static void volume_each_stats(void *context,
                              void (*each)(void *user, const struct api_volume_stats *stats),
                              void *user)
{
    each(user, &(struct api_volume_stats){"persistentvolumeclaims/default/data", 1000, 1500});
}

static void process(void *context, struct api_process *ret_process)
{
    *ret_process = (struct api_process){
        .cpu_us = 1000002, .resident_bytes = 4096, .files_count = 7, .started_boot_ms = RIG_BOOT_0};
}

static int peer_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                     void **ret_peer, struct error *error)
{
    return error_set(error, ERROR_UNAVAILABLE, "node %llx cannot be reached",
                     (unsigned long long)node);
}

static int peer_write(void *context, void *peer, struct bytes data, struct error *error)
{
    return error_set(error, ERROR_UNAVAILABLE, "no such peer");
}

static void peer_pause(void *context, void *peer, bool paused)
{
}

static void peer_close(void *context, void *peer)
{
}

/* ---- usage: every pod has one container that uses 250m of CPU and 3 MiB */

static void usage_each(void *context, void (*each)(void *user, const struct pod_usage *usage),
                       void *user)
{
    struct rig *rig = context;
    const struct usage container = {.name = "main",
                                    .window_ms = 15000,
                                    .read_wall_ms = rig->now.wall_ms,
                                    .cpu_nano = 250000000,
                                    .cpu_ns = 1500000000,
                                    .memory_bytes = 3 << 20,
                                    .processes_count = 2,
                                    .cpu_milli_peak = 900,
                                    .memory_bytes_peak = 4 << 20};
    for (size_t i = 0; i < rig->metered_count; i++) {
        const struct pod_usage usage = {.id = "",
                                        .name = rig->metered[i],
                                        .namespace_name = "default",
                                        .received_bytes = 10,
                                        .sent_bytes = 20,
                                        .containers = &container,
                                        .containers_count = 1};
        each(user, &usage);
    }
}

/* Returns one point per second since the rig started. The values identify the queried object. */
static size_t usage_hour(void *context, const char *namespace_name, const char *name,
                         uint32_t since_s, struct usage_point *ret_points)
{
    struct rig *rig = context;
    uint32_t now_s = (uint32_t)(rig->now.wall_ms / 1000);
    size_t count = 0;
    for (uint32_t at_s = since_s + 1; at_s <= now_s && count < 3; at_s++)
        ret_points[count++] = (struct usage_point){.at_s = at_s,
                                                   .cpu_milli = name != NULL ? 7 : 8,
                                                   .memory_kib = 9,
                                                   .received = 10,
                                                   .sent = 11};
    return count;
}

static struct usage usage_node(void *context)
{
    struct rig *rig = context;
    return (struct usage){.window_ms = 15000,
                          .read_wall_ms = rig->now.wall_ms,
                          .cpu_nano = 2000000000,
                          .memory_bytes = 1 << 30};
}

static json_t *usage_gpus(void *context, const char *pod_id, const char *container)
{
    const struct rig *rig = context;
    return !rig->has_gpu ? json_array()
                         : json_pack("[{s:s, s:s, s:i, s:i}]", "id", "0000:3b:00.0", "model",
                                     "A100", "utilizationPercent", 45, "memoryUsedBytes", 1024);
}

/* ---- lifecycle */

struct rig_options {
    uint16_t http_port;
    bool safe_mode, joining, is_damaged;
    size_t tombstones_max;
    uint8_t index; /* Of the node in its cluster. */
    bool has_hostname_label;
    const struct wire_resources *capacity;
};

static struct core *new_core(const struct rig *rig, struct rig_options options)
{
    struct wire_label hostname = {.name = bytes_of_string("kubernetes.io/hostname"),
                                  .value = bytes_of_string(rig->name)};
    struct core_config config = {
        .self = {.node = RIG_NODE + options.index,
                 .generation = 1,
                 .name = hostname.value,
                 .labels = &hostname,
                 .labels_count = options.has_hostname_label,
                 .address = {.ip = {[10] = 0xff,
                                    [11] = 0xff,
                                    [12] = 10,
                                    [15] = (uint8_t)(1 + options.index)},
                             .port = 7600},
                 .api_port = 6443,
                 .capacity = {.cpu_milli = 8000,
                              .memory_bytes = (uint64_t)8 << 30,
                              .ephemeral_bytes = (uint64_t)8 << 30,
                              .pods = 100}},
        .seeds = {{.ip = {[10] = 0xff, 0xff, 10, 0, 0, 1}, .port = 7600}},
        .seeds_count = options.index > 0,
        .seed = 7u + options.index,
        .secrets = &secrets,
        .ingress_ports = {options.http_port},
        .safe_mode = options.safe_mode,
        .joining = options.joining,
        .tombstones_max = options.tombstones_max,
    };
    if (options.capacity != NULL)
        config.self.capacity = *options.capacity;
    return core_new(&config, rig->now);
}

static void ignore_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    ASSERT(code == ERROR_NONE);
}

void rig_taint(struct rig *rig, bool present)
{
    struct core_member self;
    struct buf encoded = BUF_INIT;
    struct wire_taint taints[] = {
        {.name = bytes_of_string("t"), .effect = bytes_of_string("NoExecute")}};
    const bool is_member = core_member(rig->core, RIG_NODE, &self);
    ASSERT(is_member);
    struct wire_member record = *self.record;
    record.taints = taints;
    record.taints_count = present;
    wire_member_encode(&record, &encoded);
    rig_event(rig, &(struct event){.kind = EVENT_NODE_METADATA,
                                   .payload = {encoded.data, encoded.size_bytes}});
    buf_fini(&encoded);
}

void rig_submit(struct rig *rig, const struct core_request *request)
{
    host_submit(rig, request, ignore_reply, NULL);
    rig_turn(rig, 10);
}

void rig_store(struct rig *rig, const char *key, const char *body)
{
    const struct core_request request = {
        .verb = CORE_APPLY, .key = key, .body = {(const uint8_t *)body, strlen(body)}};
    rig_submit(rig, &request);
}

static void report_metric(void *context, const json_t *report)
{
    step(context, &(struct event){.kind = EVENT_METRIC, .metric = report});
}

static bool host_has_outdated_shim(void *context)
{
    return false;
}

static const struct rig_host fakes = {
    .node = {.set_metadata = host_mark,
             .authority = host_authority,
             .authority_end = host_authority_end,
             .has_outdated_shim = host_has_outdated_shim,
             .left = host_ignore},
    .peers = {.open = peer_open, .write = peer_write, .pause = peer_pause, .close = peer_close},
    .keys = {.generate = key_make, .find = rig_key_secret, .each = key_each},
    .logs = {.open = log_open,
             .open_archive = log_open_archive,
             .each = log_each,
             .read = log_read,
             .close = log_close,
             .usage = log_usage},
    .usage = {.each_pod = usage_each,
              .node = usage_node,
              .gpus = usage_gpus,
              .history = usage_hour,
              .report_metric = report_metric},
    .metrics = {.measure_limits = measure_limits,
                .each_counter = counter_each,
                .each_rejection = rejected_each,
                .process = process,
                .snapshots = snapshots,
                .each_volume = volume_each_stats},
    .images = {.load_begin = image_begin,
               .measure_prefetch = measure_prefetch,
               .load_write = image_write,
               .load_finish = image_finish,
               .load_abort = image_abort,
               .each = image_each},
    .ingress = {.drain = host_await_last_requests,
                .resume = host_ignore,
                .check_certificate = check_certificate,
                .each_route = requests_each,
                .each_limit = each_limit},
};

static void restore_meta(struct rig *rig, const char *key, const char *value)
{
    ASSERT(core_restore(rig->core, EFFECT_TABLE_META, bytes_of_string(key), bytes_of_string(value),
                        &ERROR_INIT) == 0);
}

static void init(struct rig *rig, struct rig_options options)
{
    *rig = (struct rig){.now = {.boot_ms = RIG_BOOT_0, .wall_ms = RIG_WALL_0},
                        .log_stop_at = RIG_LINES,
                        .secrets_made_count = (uint16_t)(options.index << 12),
                        .data_key = 1};
    TEXT_FORMAT(rig->name, "n%d", options.index + 1);
    effects_init(&rig->effects);
    rig->core = new_core(rig, options);
    give_key(rig);
    if (options.is_damaged) {
        restore_meta(rig, CORE_UNSYNCHRONIZED_KEY, "1");
        restore_meta(rig, CORE_LOST_OBJECTS_KEY, CORE_LOST_ALONE);
    }
    step(rig, &(struct event){.kind = EVENT_START});
    step(rig, &(struct event){.kind = EVENT_ADOPTION_DONE});
    rig->host = fakes;
    const struct api_host host = {
        .context = rig,
        .core = rig->core,
        .now = host_now,
        .iteration = host_turn,
        .is_iteration_busy = host_is_busy,
        .wake = host_wake,
        .node_name = rig->name,
        .commit = "0123abcd-dirty",
        .version = "1.2\"3\\", /* Contains characters that a metric label must escape. */
        .cluster_id = "0123456789abcdef0123456789abcdef",
        .data_dir = "/nowhere",
        .submit = host_submit,
        .report = host_report,
        .log = host_log,
        .random = host_random,
        .post = host_post,
        .node = &rig->host.node,
        .peers = &rig->host.peers,
        .keys = &rig->host.keys,
        .logs = &rig->host.logs,
        .exec = &rig->host.exec,
        .dial = &rig->host.dial,
        .https = &fake_https_host,
        .usage = &rig->host.usage,
        .metrics = &rig->host.metrics,
        .images = &rig->host.images,
        .volumes = &rig->host.volumes,
        .ingress = &rig->host.ingress,
        .backup = &rig->host.backup,
    };
    rig->api = api_new(&host);
    rig_turn(rig, 20);
}

void rig_init(struct rig *rig)
{
    init(rig, (struct rig_options){.safe_mode = false});
}

void rig_init_in_safe_mode(struct rig *rig)
{
    init(rig, (struct rig_options){.safe_mode = true});
}

void rig_init_with_proxy(struct rig *rig)
{
    init(rig, (struct rig_options){.http_port = 8000});
}

void rig_init_damaged(struct rig *rig)
{
    init(rig, (struct rig_options){.is_damaged = true});
}

void rig_init_joining(struct rig *rig)
{
    init(rig, (struct rig_options){.joining = true});
}

void rig_init_member(struct rig *rig, uint8_t index, const struct wire_resources *capacity)
{
    init(rig, (struct rig_options){.joining = index > 0,
                                   .index = index,
                                   .has_hostname_label = true,
                                   .capacity = capacity});
}

void rig_init_with_tombstones(struct rig *rig, size_t tombstones_max)
{
    init(rig, (struct rig_options){.tombstones_max = tombstones_max});
}

static void tell_load(struct rig *rig)
{
    struct rig_load *load = rig->load;
    if (load == NULL)
        return;
    rig->load = NULL;
    struct error error = ERROR_INIT;
    error_set(&error, ERROR_INVALID, "this is no image archive");
    load->done(load->user, "web:1\nweb:latest", buf_text(&load->data)[0] == '!' ? &error : NULL);
    image_abort(rig, load);
}

static void tell_replies(struct rig *rig)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < rig->submits_count; i++) {
        struct rig_submit submit = rig->submits[i];
        if (!submit.replied) {
            rig->submits[kept_count++] = submit;
            continue;
        }
        submit.reply(submit.user, submit.code, buf_text(&submit.message),
                     (struct bytes){submit.object.data, submit.object.size_bytes});
        buf_fini(&submit.message);
        buf_fini(&submit.object);
    }
    rig->submits_count = kept_count;
}

void rig_turn(struct rig *rig, uint64_t ms)
{
    for (uint64_t i = 0; i <= ms; i++) {
        if (!rig->disk_is_slow)
            step(rig, &(struct event){.kind = EVENT_PERSISTED, .sequence = rig->sequence});
        if (core_deadline(rig->core) <= rig->now.boot_ms)
            step(rig, &(struct event){.kind = EVENT_TIMER});
        tell_replies(rig);
        tell_load(rig);
        fake_https_turn(rig);
        api_flush(rig->api);
        rig->turn++;
        if (api_deadline(rig->api) <= rig->now.boot_ms)
            api_tick(rig->api);
        if (i < ms) {
            rig->now.boot_ms++;
            rig->now.wall_ms++;
        }
    }
}

void rig_skip(struct rig *rig, uint64_t ms)
{
    const boot_ms_t end_boot_ms = rig->now.boot_ms + ms;
    while (rig->now.boot_ms < end_boot_ms) {
        uint64_t sequence = 0;
        do {
            sequence = rig->sequence;
            rig_turn(rig, 0);
        } while (sequence != rig->sequence);
        boot_ms_t next_boot_ms =
            MIN(end_boot_ms, MIN(core_deadline(rig->core), api_deadline(rig->api)));
        uint64_t step_ms = next_boot_ms > rig->now.boot_ms ? next_boot_ms - rig->now.boot_ms : 1;
        rig->now.boot_ms += step_ms;
        rig->now.wall_ms += step_ms;
    }
}

void rig_fini(struct rig *rig)
{
    json_decref(rig->marked);
    rig->disk_is_slow = false;
    rig_turn(rig, 0);
    for (size_t i = 0; i < rig->submits_count; i++) {
        struct rig_submit *submit = &rig->submits[i];
        submit->reply(submit->user, ERROR_UNAVAILABLE, "the agent stops", (struct bytes){NULL, 0});
        buf_fini(&submit->message);
        buf_fini(&submit->object);
    }
    api_free(rig->api);
    fake_https_fini(rig);
    core_free(rig->core);
    effects_fini(&rig->effects);
}

void rig_step(struct rig *rig, const struct event *event)
{
    step(rig, event);
}

void rig_event(struct rig *rig, const struct event *event)
{
    step(rig, event);
    api_flush(rig->api);
}

void rig_datagram(struct rig *rig, uint64_t from_node, struct bytes payload)
{
    const struct event event = {.kind = EVENT_DATAGRAM,
                                .node = from_node,
                                .address = {.ip = {[15] = 1}, .port = 7601},
                                .payload = payload};
    rig_event(rig, &event);
}

/* ---- connections */

static void transport_write(void *context, struct bytes data)
{
    buf_append(&((struct rig_connection *)context)->output, data.data, data.size_bytes);
}

static size_t transport_queued(void *context)
{
    return ((struct rig_connection *)context)->queued_bytes;
}

static void transport_pause(void *context, bool paused)
{
    ((struct rig_connection *)context)->paused = paused;
}

static void transport_close(void *context)
{
    ((struct rig_connection *)context)->close_asked = true;
}

static void transport_abort(void *context)
{
    struct rig_connection *connection = context;
    connection->aborted = true;
    rig_hang_up(connection);
}

void rig_connect(struct rig *rig, struct rig_connection *connection)
{
    rig_connect_as(rig, connection, RIG_LOCAL);
}

void rig_connect_as(struct rig *rig, struct rig_connection *connection, enum rig_listener listener)
{
    *connection = (struct rig_connection){.rig = rig};
    const struct api_transport transport = {.context = connection,
                                            .write = transport_write,
                                            .queued_bytes = transport_queued,
                                            .pause = transport_pause,
                                            .close = transport_close,
                                            .abort = transport_abort,
                                            .local = listener == RIG_LOCAL,
                                            .needs_auth = listener == RIG_GUARDED};
    connection->connection = api_connection_new(rig->api, &transport, listener == RIG_PEER);
}

void rig_put(struct rig_connection *connection, const void *data, size_t size_bytes)
{
    connection->rig->turn++;
    api_connection_data(connection->connection, (struct bytes){data, size_bytes});
}

void rig_hang_up(struct rig_connection *connection)
{
    if (connection->connection != NULL)
        api_connection_closed(connection->connection);
    connection->connection = NULL;
    buf_fini(&connection->output);
}
