/* The state of one watch, which the files of this directory share. */
#ifndef SHOAL_API_WATCH_WATCH_H
#define SHOAL_API_WATCH_WATCH_H

#include "src/api/changes/change_log.h"
#include "src/api/custom/conversion.h"
#include "src/api/watch/snapshot.h"

/* The longest interval between bookmarks. Clients resume from them, so it must be well below
 * CHANGE_LOG_KEEP_MS. */
#define WATCH_BOOKMARK_MS 60000

/* What a watch does with the existing objects before it follows the log. */
enum watch_start {
    WATCH_SENDS_NOTHING,  /* It examines them only if it has selectors. */
    WATCH_SENDS_ADDED,    /* The client has no objects yet. */
    WATCH_SENDS_MODIFIED, /* The client has an older version of the one object that it watches. */
};

struct watch {
    TAILQ_ENTRY(watch) link; /* In `api->watches`, least recently served first. */
    struct api_request *request;
    struct resource_path path;
    struct view view;
    char *namespace_name, *name;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX]; /* Key prefix to match, or the exact key if named. */
    uint64_t tag;                          /* A hash of the client and the prefix, for marks. */
    uint64_t start_position, position;     /* The log has been read between these. */
    uint64_t last_initial_revision;        /* Of the last initial event; 0 if there was none. */
    struct conversion_queue *queue;        /* Every event passes through it. */
    /* If the queue selects: the key hashes of the objects that matched in their last event. That
     * says nothing about the changes up to `unexamined`, which precede the start of the watch. */
    struct keyset selected;
    uint64_t unexamined;
    enum watch_start start;
    struct snapshot snapshot; /* Of the initial events. */
    struct list_cursor cursor;
    bool taken; /* True if an object was visited in this event loop iteration. */
    bool begun; /* The existing objects have been visited. */
    /* True after the first event. Only the first Table includes column definitions. */
    bool sent_any;
    bool bookmarks, marks_initial_end;
    bool has_peers; /* The cluster had other nodes when the watch started. */
    boot_ms_t bookmark_boot_ms, end_boot_ms;
};

/* ---- events.c */
/* Returns true if the key is under the watch's path. */
bool watch_covers(const struct watch *watch, const char *key);
/* Sends the event, if any, that a change means for this watch. */
void watch_send_change(struct watch *watch, const struct change *change);
/* Sends an object in the client's format. Takes ownership of `item`. */
void watch_send_existing(struct watch *watch, enum change_type type, struct presented item);
/* Records whether an object matches, and sends nothing. Takes ownership of `item`. */
void watch_examine_item(struct watch *watch, struct presented item);
/* The `take` function of the watch's queue. */
void watch_take_item(void *state, unsigned tag, json_t *item, bool matches);
void watch_send_error(struct watch *watch, json_t *status); /* Takes ownership of `status`. */
void watch_send_bookmark(struct watch *watch, bool ends_initial_events);

/* ---- resume.c */
/* Lets the client resume from the last of the initial events, which the log may not have. */
void watch_mark_initial_end(const struct watch *watch);
/* Prepares the watch to continue after `revision`. Returns false if the client must list again. */
bool watch_find_position(struct watch *watch, uint64_t revision);

#endif
