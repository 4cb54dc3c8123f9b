/* Reads the sockets of a model's pod, and of any pod whose stop waits for its requests. */
#include "src/node/runtime/lifecycle/open_requests.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>

#include "base/array.h"
#include "base/memory.h"
#include "runtime/traffic.h"
#include "src/node/runtime/common/socket_dump.h"
#include "src/node/runtime/lifecycle/health_check_connections.h"
#include "src/node/runtime/policy/idle_connections.h"
#include "src/node/runtime/runtime_internal.h"

/* Data that was sent this recently shows that a pod is in use. */
#define RECENT_DATA_MS 1000

/* The TCP states in which data may still be sent. */
#define STATES_SENDING                                                                             \
    (1u << TCP_ESTABLISHED | 1u << TCP_SYN_RECV | 1u << TCP_FIN_WAIT1 | 1u << TCP_CLOSE_WAIT |     \
     1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

/* glibc's `struct tcp_info` lacks the later fields of <linux/tcp.h>, which conflicts with it. */
union kernel_tcp_info {
    struct tcp_info common;
    struct {
        uint8_t earlier_fields[offsetof(struct tcp_info, tcpi_total_retrans) + sizeof(uint32_t)];
        uint64_t pacing_rate, max_pacing_rate, bytes_acked, bytes_received;
        uint32_t segs_out, segs_in;
    };
};

struct tracked_connection {
    uint64_t cookie; /* The kernel's ID of the socket. */
    struct tap_client client;
    struct connection_use use;
};

struct port_set {
    uint8_t bits[65536 / 8];
};

struct open_requests {
    struct tracked_connection *items; /* Sorted by cookie. */
    size_t count;
    uint64_t measured_ms;
    struct request_tap *tap;         /* NULL until the first survey, and on the host's network. */
    struct port_set forwarded_ports; /* The source ports of `shoal port-forward`. */
    bool are_finished, has_failed, are_watched;
};

struct socket_survey {
    const struct managed_pod *pod;
    struct port_set served_ports;
    struct port_set forwarded_ports; /* Those of the pod that are still connected. */
    struct tracked_connection *items;
    size_t count, capacity;
    bool is_for_stop;
    bool listens;
    bool was_used; /* A request has arrived since the last survey, or may have. */
};

static int compare_cookies(const void *a, const void *b)
{
    const struct tracked_connection *x = a, *y = b;
    return (x->cookie > y->cookie) - (x->cookie < y->cookie);
}

static struct connection_counters counters_of(struct nlmsghdr *header)
{
    struct inet_diag_msg *diag = NLMSG_DATA(header);
    union kernel_tcp_info info = {.earlier_fields = {0}};
    size_t rest_bytes = header->nlmsg_len - NLMSG_LENGTH(sizeof(*diag));
    for (struct rtattr *at = (struct rtattr *)(diag + 1); RTA_OK(at, rest_bytes);
         at = RTA_NEXT(at, rest_bytes))
        if (at->rta_type == INET_DIAG_INFO)
            memcpy(&info, RTA_DATA(at),
                   RTA_PAYLOAD(at) < sizeof(info) ? RTA_PAYLOAD(at) : sizeof(info));
    const bool only_closes = diag->idiag_state == TCP_FIN_WAIT1 && diag->idiag_wqueue == 1;
    return (struct connection_counters){.received_bytes = info.bytes_received,
                                        .sent_bytes = info.bytes_acked,
                                        .queued_bytes = diag->idiag_rqueue + diag->idiag_wqueue,
                                        .received_ago_ms = info.common.tcpi_last_data_recv,
                                        .sent_ago_ms = info.common.tcpi_last_data_sent,
                                        .segments_count = info.segs_in,
                                        .close_retries = only_closes ? diag->idiag_retrans : 0};
}

static void add_port(struct port_set *set, uint16_t port)
{
    set->bits[port / 8] |= (uint8_t)(1u << port % 8);
}

static bool has_port(const struct port_set *set, uint16_t port)
{
    return (set->bits[port / 8] >> port % 8 & 1) != 0;
}

static bool is_served_port(const void *context, uint16_t port)
{
    const struct socket_survey *survey = context;
    return has_port(&survey->served_ports, port);
}

/* Connections between the pod's own containers serve a request that is counted already. */
static bool is_from_client(const struct socket_survey *survey, const struct inet_diag_msg *diag)
{
    return is_served_port(survey, ntohs(diag->id.idiag_sport)) &&
           (survey->pod->spec.host_network ||
            has_port(&survey->pod->open_requests->forwarded_ports, ntohs(diag->id.idiag_dport)) ||
            memcmp(diag->id.idiag_src, diag->id.idiag_dst, sizeof(diag->id.idiag_src)) != 0);
}

/* A TCP health check closes its connection without any data. The kernel counts the FIN as a byte,
 * so it would look like a request until the server has closed too. */
static bool is_closed_unused(struct nlmsghdr *header)
{
    const struct inet_diag_msg *diag = NLMSG_DATA(header);
    const struct connection_counters counters = counters_of(header);
    return (diag->idiag_state == TCP_CLOSE_WAIT || diag->idiag_state == TCP_LAST_ACK) &&
           counters.received_bytes <= 1 && counters.sent_bytes == 0;
}

static void note_socket(void *context, struct nlmsghdr *header)
{
    struct socket_survey *survey = context;
    const struct inet_diag_msg *diag = NLMSG_DATA(header);
    const struct open_requests *requests = survey->pod->open_requests;
    if (diag->idiag_state == TCP_LISTEN) {
        add_port(&survey->served_ports, ntohs(diag->id.idiag_sport));
        survey->listens = true;
    } else if (is_from_client(survey, diag) && !is_closed_unused(header)) {
        const struct connection_counters counters = counters_of(header);
        /* An IPv6 socket has the address of an IPv4 client in the last word. */
        struct tracked_connection connection = {
            .client = {diag->id.idiag_dst[diag->idiag_family == AF_INET6 ? 3 : 0],
                       diag->id.idiag_dport}};
        memcpy(&connection.cookie, diag->id.idiag_cookie, sizeof(connection.cookie));
        const struct tracked_connection *before =
            requests->count > 0 ? bsearch(&connection, requests->items, requests->count,
                                          sizeof(connection), compare_cookies)
                                : NULL;
        connection.use = connection_use_update(before != NULL ? &before->use : NULL, &counters,
                                               requests->measured_ms);
        if (has_port(&requests->forwarded_ports, ntohs(diag->id.idiag_dport)))
            add_port(&survey->forwarded_ports, ntohs(diag->id.idiag_dport));
        MEM_GROW(survey->items, survey->count, survey->capacity);
        survey->items[survey->count++] = connection;
    }
}

/* The tap gets a segment before its socket does. Read after the dump, it therefore knows the
 * purpose of every request that the dump has shown. The purpose is only a guess from the start of
 * a segment, so a stop also waits for a supposed check that lasts. */
static void omit_monitors(struct socket_survey *survey, struct request_tap *tap)
{
    size_t count = 0;
    survey->was_used = request_tap_read(tap, is_served_port, survey);
    for (size_t i = 0; i < survey->count; i++)
        if (!request_tap_is_monitor(tap, survey->items[i].client) ||
            (survey->is_for_stop && connection_outlasts_check(&survey->items[i].use.counters)))
            survey->items[count++] = survey->items[i];
    survey->count = count;
}

static int survey_sockets(struct socket_survey *survey, struct error *error)
{
    const struct managed_pod *pod = survey->pod;
    /* The listening sockets of the host belong to other programs too. A dump has them first. */
    const uint32_t states = STATES_SENDING | (pod->spec.host_network ? 0 : 1u << TCP_LISTEN);
    for (size_t i = 0; i < pod->spec.ports_count; i++)
        add_port(&survey->served_ports, pod->spec.ports[i].pod_port);
    struct open_requests *requests = pod->open_requests;
    if (socket_dump(pod->pause_pid, pod->spec.id, states, note_socket, survey, error) < 0)
        return -1;
    requests->forwarded_ports = survey->forwarded_ports;
    if (pod->spec.host_network)
        return 0;
    if (requests->tap == NULL)
        requests->tap = request_tap_new(pod->pause_pid, pod->spec.id, error);
    if (requests->tap == NULL)
        return -1;
    omit_monitors(survey, requests->tap);
    return 0;
}

/* Returns false if the survey is incomplete. The pod then counts as busy. */
static bool survey_or_report(struct managed_pod *pod, struct socket_survey *survey)
{
    struct open_requests *requests = pod->open_requests;
    struct error error = ERROR_INIT;
    const bool is_complete = survey_sockets(survey, &error) == 0;
    /* Too many sockets are no fault of the node. */
    const bool has_failed = !is_complete && (error.code != ERROR_LIMIT || error.errnum != 0);
    if (has_failed && !requests->has_failed) {
        error_prefix(&error, "cannot see open requests, so the pod counts as busy");
        runtime_problem(pod->runtime, pod->spec.id, &error);
    }
    requests->has_failed = has_failed;
    return is_complete;
}

/* Returns true if no request is open. */
static bool measure_requests(struct managed_pod *pod, uint32_t idle_ms)
{
    struct open_requests *requests = pod->open_requests;
    struct socket_survey survey = {.pod = pod, .is_for_stop = true};
    bool are_finished = survey_or_report(pod, &survey);
    for (size_t i = 0; i < survey.count && are_finished; i++)
        are_finished =
            !connection_has_request(&survey.items[i].use, idle_ms, requests->measured_ms);
    if (survey.count > 1)
        ARRAY_SORT(survey.items, survey.count, compare_cookies);
    mem_free(requests->items);
    requests->items = survey.items;
    requests->count = survey.count;
    return are_finished;
}

bool open_requests_remain(struct managed_pod *pod)
{
    const uint64_t now_ms = uv_now(pod->runtime->loop);
    if (pod->open_requests == NULL)
        pod->open_requests = MEM_NEW(struct open_requests);
    struct open_requests *requests = pod->open_requests;
    if (!requests->are_finished && now_ms >= requests->measured_ms + OPEN_REQUESTS_POLL_MS / 2) {
        requests->measured_ms = now_ms;
        requests->are_finished = measure_requests(pod, pod->spec.idle_connection_ms);
    }
    return !requests->are_finished;
}

static struct runtime_traffic survey_traffic(struct managed_pod *pod)
{
    struct socket_survey survey = {.pod = pod};
    const bool is_unknown = pod->spec.host_network || !survey_or_report(pod, &survey);
    bool is_busy = is_unknown || survey.was_used;
    pod->open_requests->are_watched = !is_unknown;
    /* No proxy probes this pod's connections yet, so it does not matter when they were heard. */
    for (size_t i = 0; i < survey.count && !is_busy; i++)
        is_busy = connection_has_request(&survey.items[i].use, RECENT_DATA_MS, UINT64_MAX);
    mem_free(survey.items);
    return (struct runtime_traffic){survey.listens || is_unknown, is_busy};
}

struct runtime_traffic runtime_pod_traffic(struct runtime *runtime, const char *id,
                                           uint32_t drain_idle_ms)
{
    struct managed_pod *pod = runtime_find(runtime, id);
    if (pod == NULL || pod->stage != POD_UP)
        return (struct runtime_traffic){.is_busy = false};
    if (pod->open_requests == NULL)
        pod->open_requests = MEM_NEW(struct open_requests);
    if (drain_idle_ms == 0)
        return survey_traffic(pod);
    const uint32_t own_ms = pod->spec.idle_connection_ms;
    pod->open_requests->measured_ms = uv_now(runtime->loop);
    return (struct runtime_traffic){true,
                                    !measure_requests(pod, own_ms > 0 ? own_ms : drain_idle_ms)};
}

bool open_requests_are_watched(const struct managed_pod *pod)
{
    return pod->open_requests != NULL && pod->open_requests->are_watched;
}

void open_requests_note_forward(const struct managed_pod *pod, uint16_t source_port)
{
    if (open_requests_are_watched(pod))
        add_port(&pod->open_requests->forwarded_ports, source_port);
}

void open_requests_free(struct open_requests *requests)
{
    if (requests == NULL)
        return;
    request_tap_free(requests->tap);
    mem_free(requests->items);
    mem_free(requests);
}
