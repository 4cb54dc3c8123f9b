/* Quarantine skips an object that crashes agents, so that it takes down one object and not the
 * cluster (docs/adr/0051).
 *
 * The agent reads the trail when it crashes or hangs. After the second time on one version, it
 * passes that version to `core_restore_culprit`. The core replicates a record of it, and on every
 * node the read functions of shoal/brain.h then omit that version. Editing or deleting the object
 * ends its quarantine, as does deleting the record. */
#ifndef SHOAL_QUARANTINE_H
#define SHOAL_QUARANTINE_H

#include "base/trail.h"
#include "shoal/brain.h"

/* The key of a record is this prefix followed by the version's HLC and writer in hex. */
#define BRAIN_QUARANTINE_PREFIX    "quarantines.shoal.dev//"
#define BRAIN_QUARANTINE_KEY_BYTES 64
/* This many records block a namespace. One faulty template may cause two: a Deployment and its
 * ReplicaSet. */
#define BRAIN_QUARANTINES_BLOCKING 5
/* `core_enter_newest` ignores objects older than this. */
#define BRAIN_SUSPECT_AGE_MS_MAX 600000

/* ---- attributing a crash */

/* The trail is valid as long as the core. */
const struct trail *brain_trail(const struct brain *brain);
/* These bracket the processing of the object `key`, which need not exist. Visitors of
 * `core_each_object` and `core_each_version` are already bracketed. */
void brain_enter(const struct brain *brain, const char *key);
void brain_leave(const struct brain *brain);
/* Like `core_enter`, for a client's request to write `key` at `wall_ms`. A crash produces a record
 * that hides nothing but counts toward blocking the namespace. */
void brain_enter_request(const struct brain *brain, const char *key, wall_ms_t wall_ms);
/* Like `core_enter`, for work that combines many objects. Blames the most recently written object
 * whose key starts with one of the NULL-terminated `prefixes`. O(matching objects). */
void brain_enter_newest(const struct brain *brain, const char *const *prefixes, wall_ms_t wall_ms);

/* Quarantines a version, whether or not this node has it. Call before EVENT_START. Ignores keys of
 * unknown kinds. */
void brain_restore_culprit(struct brain *brain, const struct trail_subject *culprit);

/* Returns true once the records of all restored culprits are on this node's disk. */
bool brain_has_recorded_culprits(const struct brain *brain);

/* ---- safe mode (brain_config.safe_mode) */

/* Why the node accepts no new pods, as other nodes see it in `core_member.pressure`. */
#define BRAIN_SAFE_MODE_PRESSURE "the agent runs with --safe-mode"
bool brain_is_in_safe_mode(const struct brain *brain);

/* ---- reading; valid until the next brain_step */

struct brain_quarantine {
    char key[TRAIL_KEY_BYTES]; /* The object's key. */
    struct wire_version version;
    char record_key[BRAIN_QUARANTINE_KEY_BYTES];
    uint64_t reporter; /* A node that crashed. */
    wall_ms_t since_wall_ms;
};

/* `is_current` means that the object has not been edited or deleted since. Return false to stop. */
typedef bool (*brain_quarantine_visit)(void *context, const struct brain_quarantine *quarantine,
                                       bool is_current);
void brain_each_quarantine(const struct brain *brain, brain_quarantine_visit visit, void *context);
/* Returns true if the current version of `key` is quarantined. */
bool brain_is_quarantined(const struct brain *brain, const char *key);
bool brain_version_is_quarantined(const struct brain *brain, const struct wire_version *version);
/* Returns true if the namespace has CORE_QUARANTINES_BLOCKING records or more. Controllers then
 * create no objects in it, and the API accepts writes there only from cluster administrators. */
bool brain_namespace_is_blocked(const struct brain *brain, const char *namespace_name);
/* Returns the number of reads that omitted a quarantined object. Do not act on a decision during
 * which it increased. */
uint64_t brain_hidden_count(const struct brain *brain);

/* Like `core_object` and `core_each_object_after`, but including quarantined objects, so that they
 * can be shown, edited and deleted. Such a body may only be parsed as JSON. */
bool brain_raw_object(const struct brain *brain, const char *key, struct brain_object *ret_object);
void brain_each_raw_object_after(const struct brain *brain, const char *prefix, const char *after,
                                 brain_object_visit visit, void *context);

#endif
