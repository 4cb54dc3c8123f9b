#include "src/ingress/limits/proxy_links.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <openssl/crypto.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/tree.h"
#include "ingress/feed.h"
#include "src/ingress/http/stream.h"

/* Silence is counted in ticks, so that a process that was stalled does not blame its peers. */
#define LINK_TICK_MS     250
#define PING_TICKS       2
#define SILENT_TICKS_MAX 12

#define LINK_UNSENT_BYTES_MAX ((size_t)32 << 20)
#define SLOTS_BYTES_MAX       ((size_t)64 << 20)
#define SERVICE_CHARS_MAX     512
/* A node has a second process while the first one drains. */
#define ACCEPTED_PER_PEER 4

struct proxy_peer {
    RB_ENTRY(proxy_peer) node;
    uint64_t address; /* The IP, followed by 16 bits of port. */
    struct proxy_link *link;
    bool is_listed;
    bool is_wanted; /* It has been a Service's coordinator, or would have been if it were up. */
    bool is_down;
};

struct proxy_link {
    RB_ENTRY(proxy_link) node;
    uint64_t id;
    struct proxy_links *links;
    struct proxy_peer *peer; /* NULL if the connection was accepted. */
    struct stream *stream;
    struct buf input;
    /* The greeting with which an accepted connection was admitted. */
    uint8_t greeting[INGRESS_GREETING_BYTES];
    unsigned silent_ticks;
    bool is_up; /* The coordinator has accepted the greeting. */
};

struct proxy_links {
    uv_timer_t tick;
    struct link_events events;
    RB_HEAD(proxy_peers, proxy_peer) peers;
    RB_HEAD(link_tree, proxy_link) all;
    struct buf greetings;
    struct slots *slots;
    uint64_t seed, revision, last_id, ticks_count;
    size_t accepted_count, accepted_max;
};

static int compare_peers(const struct proxy_peer *a, const struct proxy_peer *b)
{
    return a->address < b->address ? -1 : a->address > b->address;
}

static int compare_links(const struct proxy_link *a, const struct proxy_link *b)
{
    return a->id < b->id ? -1 : a->id > b->id;
}

TREE_GENERATE(proxy_peers, proxy_peer, node, compare_peers)
TREE_GENERATE(link_tree, proxy_link, node, compare_links)

static void note_peers_changed(struct proxy_links *links)
{
    links->revision++;
    links->events.review(links->events.user);
}

static void link_close(void *user)
{
    struct proxy_link *link = user;
    struct proxy_links *links = link->links;
    struct proxy_peer *peer = link->peer;
    if (peer == NULL) {
        slots_remove_proxy(links->slots, link, uv_now(links->tick.loop));
        links->accepted_count--;
    } else {
        peer->link = NULL;
    }
    if (peer != NULL && !peer->is_down) {
        const uint32_t ip = (uint32_t)(peer->address >> 16);
        fprintf(stderr, "ingress proxy: cannot reach the request queues at %u.%u.%u.%u\n", ip >> 24,
                ip >> 16 & 255, ip >> 8 & 255, ip & 255);
        peer->is_down = true;
        note_peers_changed(links);
    }
    stream_close(link->stream);
    buf_fini(&link->input);
    mem_free(RB_REMOVE(link_tree, &links->all, link));
}

/* ---- Messages */

static void link_write(struct proxy_link *link, struct bytes message)
{
    buf_auto_t out = BUF_INIT;
    ingress_put_u16(&out, (uint16_t)message.size_bytes);
    buf_append_bytes(&out, message);
    stream_write(link->stream, bytes_of_buf(&out));
}

static void link_send(struct proxy_link *link, enum link_message kind,
                      const struct slot_request *request)
{
    buf_auto_t out = BUF_INIT;
    ingress_put_u8(&out, (uint8_t)kind);
    ingress_put_u64(&out, request->id);
    ingress_put_u32(&out, request->limit);
    ingress_put_u32(&out, request->age_ms);
    ingress_put_string(&out, string_or_empty(request->service));
    ingress_put_bytes(&out, request->pods);
    link_write(link, bytes_of_buf(&out));
}

static void send_ping(struct proxy_link *link)
{
    link_send(link, LINK_PING, &(struct slot_request){.id = 0});
}

static void send_grant(void *link, uint64_t id, uint32_t ip)
{
    uint8_t pod[4];
    store_be(pod, ip, 4);
    link_send(link, LINK_GRANT, &(struct slot_request){.id = id, .pods = {pod, sizeof(pod)}});
}

void proxy_links_send(struct proxy_links *links, uint64_t id, enum link_message kind,
                      const struct slot_request *request)
{
    struct proxy_link *link = RB_FIND(link_tree, &links->all, &(struct proxy_link){.id = id});
    if (link != NULL)
        link_send(link, kind, request);
}

static void coordinate(struct proxy_link *link, uint64_t kind, const struct slot_request *request)
{
    struct slots *slots = link->links->slots;
    const uint64_t time_ms = uv_now(link->links->tick.loop);
    if (kind == LINK_PING)
        send_ping(link);
    else if (kind == LINK_REMOVE)
        slots_remove(slots, link, request->id);
    else if (kind == LINK_PAUSE)
        slots_pause(slots, request->service, time_ms);
    else if (kind == LINK_ADD && !slots_add(slots, request, time_ms))
        send_grant(link, request->id, 0);
}

static bool link_take(struct proxy_link *link, struct ingress_reader *reader)
{
    const struct link_events *events = &link->links->events;
    struct slot_request request = {.proxy = link};
    const uint64_t kind = ingress_take_number(reader, 1);
    request.id = ingress_take_number(reader, 8);
    request.limit = (uint32_t)ingress_take_number(reader, 4);
    request.age_ms = (uint32_t)ingress_take_number(reader, 4);
    request.service = ingress_take_string(reader);
    request.pods = ingress_take_bytes(reader);
    if (reader->bad || strlen(request.service) > SERVICE_CHARS_MAX)
        return false;
    link->silent_ticks = 0;
    if (link->peer == NULL) {
        coordinate(link, kind, &request);
    } else if (kind == LINK_GRANT && request.pods.size_bytes == 4) {
        events->granted(events->user, request.id, load_be32(request.pods.data));
    } else if (kind == LINK_PING && !link->is_up) {
        link->is_up = true;
        link->peer->is_down = false;
        note_peers_changed(link->links);
    }
    return true;
}

static void on_link_received(void *user, struct bytes data)
{
    struct proxy_link *link = user;
    struct buf *input = &link->input;
    size_t at = 0;
    buf_append_bytes(input, data);
    while (at + 2 <= input->size_bytes) {
        const size_t end = at + 2 + (size_t)load_be(input->data + at, 2);
        if (end > input->size_bytes)
            break;
        struct ingress_reader reader = {input->data + at + 2, input->data + end, false};
        if (!link_take(link, &reader)) {
            link_close(link);
            return;
        }
        at = end;
    }
    buf_consume(input, at);
}

/* ---- Connections */

static void on_link_connected(void *user)
{
    struct proxy_link *link = user;
    link_write(link, (struct bytes){link->links->greetings.data, INGRESS_GREETING_BYTES});
}

static void on_link_tick(uv_timer_t *timer);

/* Connects to the peer, or takes `fd` if that is NULL. */
static struct proxy_link *link_open(struct proxy_links *links, struct proxy_peer *peer, int fd)
{
    struct proxy_link *link = MEM_NEW(struct proxy_link);
    const struct stream_events events = {.user = link,
                                         .connected = on_link_connected,
                                         .received = on_link_received,
                                         .ended = link_close};
    *link = (struct proxy_link){.id = ++links->last_id, .links = links, .peer = peer};
    link->stream = peer == NULL ? stream_open(links->tick.loop, fd, &events)
                                : stream_connect(links->tick.loop, (uint32_t)(peer->address >> 16),
                                                 (uint16_t)peer->address, &events);
    RB_INSERT(link_tree, &links->all, link);
    if (!uv_is_active((uv_handle_t *)&links->tick))
        uv_timer_start(&links->tick, on_link_tick, LINK_TICK_MS, LINK_TICK_MS);
    return link;
}

static void connect_wanted(struct proxy_links *links)
{
    struct proxy_peer *peer;
    RB_FOREACH (peer, proxy_peers, &links->peers)
        if (peer->is_wanted && peer->link == NULL)
            peer->link = link_open(links, peer, -1);
}

bool proxy_links_is_greeting(struct bytes greetings, struct bytes message)
{
    bool is_known = false;
    if (message.size_bytes != INGRESS_GREETING_BYTES)
        return false;
    for (size_t at = 0; at + INGRESS_GREETING_BYTES <= greetings.size_bytes;
         at += INGRESS_GREETING_BYTES)
        is_known |= CRYPTO_memcmp(greetings.data + at, message.data, INGRESS_GREETING_BYTES) == 0;
    return is_known;
}

/* A greeting stops being valid when its key is retired. */
static bool has_valid_greeting(const struct proxy_links *links, const struct proxy_link *link)
{
    return proxy_links_is_greeting(bytes_of_buf(&links->greetings),
                                   (struct bytes){link->greeting, sizeof(link->greeting)});
}

static void on_link_tick(uv_timer_t *timer)
{
    struct proxy_links *links = timer->data;
    struct proxy_link *link, *next;
    RB_FOREACH_SAFE (link, link_tree, &links->all, next) {
        if (++link->silent_ticks > SILENT_TICKS_MAX ||
            stream_buffered_bytes(link->stream) > LINK_UNSENT_BYTES_MAX ||
            (link->peer == NULL && !has_valid_greeting(links, link)))
            link_close(link);
        else if (link->is_up && links->ticks_count % PING_TICKS == 0)
            send_ping(link);
    }
    links->ticks_count++;
    connect_wanted(links);
    slots_advance(links->slots, uv_now(timer->loop));
    links->events.review(links->events.user);
}

void proxy_links_accept(struct proxy_links *links, int fd, struct bytes greeting)
{
    const int own_fd = links->accepted_count < links->accepted_max ? dup(fd) : -1;
    if (own_fd < 0)
        return;
    (void)setsockopt(own_fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    links->accepted_count++;
    struct proxy_link *link = link_open(links, NULL, own_fd);
    ARRAY_COPY(link->greeting, greeting.data);
    send_ping(link);
}

/* ---- Peers */

void proxy_links_choose(struct proxy_links *links, const char *service, struct link_choice *choice)
{
    struct proxy_peer *peer, *best = NULL;
    uint64_t best_score = 0;
    if (choice->revision == links->revision)
        return;
    const uint64_t key = hash64_string(service, 0);
    RB_FOREACH (peer, proxy_peers, &links->peers)
        if (!peer->is_down && hash64_pair(key, peer->address) >= best_score) {
            best = peer;
            best_score = hash64_pair(key, peer->address);
        }
    RB_FOREACH (peer, proxy_peers, &links->peers)
        peer->is_wanted |= hash64_pair(key, peer->address) >= best_score;
    connect_wanted(links);
    choice->revision = links->revision;
    choice->link = best != NULL && best->link != NULL && best->link->is_up ? best->link->id : 0;
}

static void list_peer(struct proxy_links *links, uint64_t address, bool is_dead)
{
    struct proxy_peer key = {.address = address};
    struct proxy_peer *peer = RB_FIND(proxy_peers, &links->peers, &key);
    if (peer == NULL) {
        peer = mem_dup(&key, sizeof(key));
        RB_INSERT(proxy_peers, &links->peers, peer);
    }
    peer->is_listed = true;
    if (!peer->is_wanted) /* It is only a hint, because a proxy outlives its agent. */
        peer->is_down = is_dead;
    links->accepted_max += ACCEPTED_PER_PEER;
}

bool proxy_links_set_peers(struct proxy_links *links, struct bytes value)
{
    struct proxy_peer *peer, *next;
    if (value.size_bytes == 0)
        return true; /* The last Ingress is gone, but its requests may still be waiting. */
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    const struct bytes greetings = ingress_take_bytes(&reader);
    if (greetings.size_bytes == 0 || greetings.size_bytes % INGRESS_GREETING_BYTES != 0)
        return false;
    buf_clear(&links->greetings);
    buf_append_bytes(&links->greetings, greetings);
    links->accepted_max = 0;
    while (ingress_has_more(&reader)) {
        const uint64_t address = ingress_take_number(&reader, 6);
        list_peer(links, address, ingress_take_number(&reader, 1) != 0);
    }
    RB_FOREACH_SAFE (peer, proxy_peers, &links->peers, next) {
        if (peer->is_listed) {
            peer->is_listed = false;
            continue;
        }
        if (peer->link != NULL)
            link_close(peer->link);
        mem_free(RB_REMOVE(proxy_peers, &links->peers, peer));
    }
    note_peers_changed(links);
    return !reader.bad;
}

struct proxy_links *proxy_links_new(uv_loop_t *loop, const struct link_events *events,
                                    uint64_t seed)
{
    struct proxy_links *links = MEM_NEW(struct proxy_links);
    *links = (struct proxy_links){.events = *events, .seed = seed};
    ASSERT(uv_timer_init(loop, &links->tick) == 0);
    links->tick.data = links;
    return links;
}

void proxy_links_start(struct proxy_links *links)
{
    links->slots = slots_new(send_grant, SLOTS_BYTES_MAX, links->seed, uv_now(links->tick.loop));
}

void proxy_links_stop(struct proxy_links *links)
{
    struct proxy_link *link, *next;
    links->accepted_max = 0;
    RB_FOREACH_SAFE (link, link_tree, &links->all, next)
        if (link->peer == NULL)
            link_close(link);
}
