/* The queue of reported changes. changes.c fills it, and watch/flush.c renders them. */
#ifndef SHOAL_API_CHANGES_NOTES_H
#define SHOAL_API_CHANGES_NOTES_H

#include "src/api/changes/changes.h"

/* About 70,000 reports. A kind that exceeds this limit is cleared, so its watches expire. */
#define NOTES_BYTES_MAX ((size_t)16 << 20)

/* What was reported about one object since it was last rendered. */
struct change_report {
    const struct model_kind_info *kind;
    const char *key;
    bool existed;    /* Clients could see the object before the first report. */
    bool written;    /* Its stored version changed. */
    bool vanished;   /* It was deleted. It may have been created again. */
    bool assigned;   /* `last` is an assignment. */
    bool is_recheck; /* All reports came from `change_recheck`. */
    struct buf last;
    struct buf replaced; /* The first version that was replaced, if a paged list may need it. */
};

/* The time that computed changes of kinds without a watch can save up for a burst. */
#define UNWATCHED_US_MAX 50000

/* In order of priority. */
enum queue { QUEUE_WRITTEN, QUEUE_WATCHED, QUEUE_UNWATCHED, QUEUES_COUNT };

struct note {
    RB_ENTRY(note) by_key;
    TAILQ_ENTRY(note) link;
    enum queue queue;
    uint64_t round; /* The value of `changes->round` at the first report. */
    bool has_new_object, has_new_assignment; /* Of a pod. */
    bool has_slot;
    struct wire_slot slot;
    struct change_report report;
    char key[];
};

/* The pause before each slice of a pass over a kind. It also lets the core finish what the change
 * has started, such as planning its queue. */
#define CHANGES_RECHECK_MS 250

/* See watch/recheck.c. */
struct recheck {
    bool is_marked; /* A pass has to begin. */
    char *after;    /* The last key of the pass in progress, or NULL. */
    boot_ms_t due_boot_ms;
};

static inline bool recheck_is_pending(const struct recheck *recheck)
{
    return recheck->is_marked || recheck->after != NULL;
}

struct interest {
    struct recheck recheck;
    size_t watches_count;
    uint64_t paged_position; /* Of the latest list that has further pages, or 0. */
    boot_ms_t until_boot_ms; /* When logging ends without a watch; 0 if the kind is not logged. */
};

RB_HEAD(notes, note);

TAILQ_HEAD(note_queue, note);

struct changes {
    struct interest kinds[MODEL_KINDS_COUNT];
    struct notes notes;
    struct note_queue queues[QUEUES_COUNT];
    size_t notes_bytes;
    uint64_t round;    /* Advances with each stage of a snapshot. */
    bool is_rendering; /* No note may be freed, because the caller holds one. */
    struct budget budget;
    int64_t unwatched_us;
    boot_ms_t unwatched_boot_ms;
};

/* Returns NULL if no change of the object is waiting. */
struct note *note_find(const struct changes *changes, const char *key);
/* Iterate in the order of keys, from the first that is not below `key`. NULL is the end. */
struct note *note_from(const struct changes *changes, const char *key);
struct note *note_next(struct note *note);
void note_move(struct changes *changes, struct note *note, enum queue queue);
void note_remove(struct changes *changes, struct note *note);
/* Returns the position of the latest list of the kind whose continue token is valid, or 0. */
uint64_t changes_paged_position(const struct api *api, enum model_kind kind);
/* Frees the log of a kind and the reports that wait for it. */
void notes_clear_kind(struct api *api, enum model_kind kind);
/* Returns the key of an object, or "" if it has none. */
const char *note_key_of(const struct model_kind_info *kind, const json_t *item,
                        char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Hashes a key for a `keyset`. The seed is secret, so that no choice of names makes the set slow or
 * passes one object for another. */
uint64_t note_key_hash(const struct api *api, const char *key);

#endif
