/* A client that keeps a copy of a collection, like an informer of client-go: it lists, watches from
 * the list's version, resumes after a disconnection, and lists again after 410 Expired. */
#ifndef SHOAL_SIM_INFORMER_H
#define SHOAL_SIM_INFORMER_H

#include "tests/sim/src/workloads/http_client.h"

struct informer;

struct informer_event {
    const char *type; /* "ADDED", "MODIFIED" or "DELETED". */
    const char *name;
    const json_t *before; /* The informer's copy, or NULL. */
    const json_t *object;
    bool follows_list; /* It is the first event of an object that was in the list. */
};

/* The caller sets the members up to `on_page`, and zeroes the others. */
struct informer {
    struct sim *sim;
    struct prng *prng; /* If it is NULL, lists have one page and watches stay open. */
    char name[16];
    const char *path;      /* Such as "/api/v1/namespaces/default/pods". */
    const char *selector;  /* A label selector, or "". */
    struct sim_node *node; /* For the next request. Change it with `informer_move`. */
    /* Called before the event changes the copy. May be NULL. */
    void (*on_event)(struct informer *informer, const struct informer_event *event);
    /* Called with each page of a list. May be NULL. */
    void (*on_page)(struct informer *informer, const json_t *list);

    json_t *objects; /* The copy, by name. NULL until a list is complete. */
    json_t *pages;   /* The objects of a list in progress, or NULL. */
    struct buf continue_token;
    uint64_t revision; /* The version to resume from. */
    /* The node that served the first page. Until the next list, every event must continue what this
     * node saw, whichever node delivers it. */
    struct sim_node *source;
    uint32_t lists_count;
    json_t *unreported; /* The listed objects that have had no event since. */
    bool is_sent;       /* `http` holds a request, or its response. */
    struct sim_http http;
};

/* Processes what has arrived, and sends the next request if the last one has ended. */
void informer_poll(struct informer *informer);
/* Drops the connection, and whatever was not processed. The informer resumes on `node`. */
void informer_move(struct informer *informer, struct sim_node *node);
/* Frees the copy and drops the connection. The next poll lists again. */
void informer_reset(struct informer *informer);
bool informer_is_watching(const struct informer *informer);
/* Returns a new map from the name of each object that differs between the copy and `list` to an
 * array of its two texts. */
json_t *informer_compare(const struct informer *informer, const json_t *list);
/* Describes one value of that map. Returns `text`. */
const char *informer_describe(const json_t *difference, char text[static SIM_REASON_BYTES]);

#endif
