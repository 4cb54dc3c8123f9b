/*
 * `shoal dashboard`: a small HTTP server on this machine's loopback address, for one person's
 * browser. It hands out the page (dashboard/files.h) and passes requests on to an agent with the
 * rights of whoever started the command, so agents know nothing of browsers, and nothing is left
 * when the command ends.
 *
 * Who may talk to it: whoever opened the link, which works once and gives the browser a cookie.
 * Other pages in the same browser may not: Host and Origin must be its own (DNS rebinding, CSRF).
 */
#ifndef SHOAL_CLI_DASHBOARD_H
#define SHOAL_CLI_DASHBOARD_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "cli_internal.h"
#include "client.h"
#include "proxy/head.h"

#define DASHBOARD_SECRET_CHARS   32
#define DASHBOARD_BODY_BYTES_MAX ((size_t)8 << 20) /* of a command's input */

LIST_HEAD(visitors, visitor);

struct dashboard {
    struct cli *cli;
    struct client *client;
    const char *server, *token_file; /* as the command was told; NULL: not */
    uint16_t port;
    char key[DASHBOARD_SECRET_CHARS + 1]; /* in the link; "": used */
    char cookie[DASHBOARD_SECRET_CHARS + 1];
    uv_tcp_t listener;
    uv_signal_t signals[2];
    struct visitors visitors;
};

/* One connection of the browser, which carries one request. */
struct visitor {
    LIST_ENTRY(visitor) link;
    struct dashboard *dashboard;
    uv_tcp_t tcp;
    struct buf input; /* what came and was not used yet */
    bool headed;      /* the head was read; `on_input` has the rest */
    bool ending;      /* what was written goes out, and no more */
    /* What answers it. Both may be NULL. */
    void (*on_input)(struct visitor *visitor);
    void (*on_end)(struct visitor *visitor); /* frees `state` */
    void *state;
    char bytes[(size_t)16 << 10];
};

/* ---- dashboard_visitor.c */
void visitor_accept(struct dashboard *dashboard, uv_stream_t *listener);
/* Copies. */
void visitor_write(struct visitor *visitor, struct bytes data);
/* How much has not gone out yet. */
size_t visitor_queued_bytes(const struct visitor *visitor);
void visitor_pause(struct visitor *visitor, bool pause); /* its input */
/* After what was written. */
void visitor_finish(struct visitor *visitor);
/* At once. */
void visitor_end(struct visitor *visitor);
/* A whole answer. `more_headers` are lines with their ends, or "". */
void visitor_answer(struct visitor *visitor, unsigned status, const char *type,
                    const char *more_headers, struct bytes body);

/* ---- dashboard_gate.c: pure */
enum gate_verdict {
    GATE_OPEN,
    GATE_ENTER,   /* it is the link: give the cookie, and the page */
    GATE_STRANGE, /* not our own page, or no cookie */
};
/* `host`: "localhost:8600"; also what Origin says after "http://". */
enum gate_verdict gate_judge(const struct http_head *head, const char *key, const char *cookie,
                             uint16_t port);

/* ---- what answers; each takes over the visitor, whose head was read and stands in `head` */
/* The agent does. */
void relay_begin(struct visitor *visitor, const struct http_head *head);
/* "/watch/pods,nodes": all objects of these kinds, and what changes, as lines "1 {event}", in which
 * 1 is the place of the kind in the list. */
void feed_begin(struct visitor *visitor, const struct http_head *head);
/* "/run": {"command": ["scale", ...], "input": "..."} runs that command of shoal's and answers
 * {"code": 0, "output": "..."}. */
void runner_begin(struct visitor *visitor, const struct http_head *head);

#endif
