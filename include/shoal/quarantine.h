/*
 * Quarantine: an object that crashes agents is skipped, so that it costs one object and not the
 * cluster (docs/adr/0051).
 *
 * The agent reads the trail when it crashes or hangs. After the second time on one version, it
 * passes that version to brain_restore_culprit. The core replicates a record of it, and on every
 * node the readers of shoal/brain.h then leave that version out. Editing or deleting the object
 * ends its quarantine, and so does deleting the record.
 */
#ifndef SHOAL_QUARANTINE_H
#define SHOAL_QUARANTINE_H

#include "base/trail.h"
#include "shoal/brain.h"

/* Keys of records: this prefix, then the clock and the writer of the version in hex. */
#define BRAIN_QUARANTINE_PREFIX    "quarantines.shoal.dev//"
#define BRAIN_QUARANTINE_KEY_BYTES 64
/* So many records block a namespace. One faulty template may cause two: a Deployment and its
 * ReplicaSet. */
#define BRAIN_QUARANTINES_BLOCKING 5
/* brain_enter_newest names no older object. */
#define BRAIN_SUSPECT_AGE_MS_MAX 600000

/* ---- attributing a crash */

/* Lives as long as the core. */
const struct trail *brain_trail(const struct brain *brain);
/* Bracket the processing of the object `key`, which need not exist. Visitors of brain_each_object
 * and brain_each_version are bracketed already. */
void brain_enter(const struct brain *brain, const char *key);
void brain_leave(const struct brain *brain);
/* As brain_enter, for a client's request to write `key` at `wall_ms`. A crash in it gets a record
 * that hides nothing, but counts toward blocking the namespace. */
void brain_enter_request(const struct brain *brain, const char *key, wall_ms_t wall_ms);
/* As brain_enter, for work that combines many objects. Names the one that was written last among
 * those whose keys begin with one of `prefixes` (NULL-terminated). O(such objects). */
void brain_enter_newest(const struct brain *brain, const char *const *prefixes, wall_ms_t wall_ms);

/* Before EVENT_START: quarantines a version, whether or not this node holds it. Ignores keys that
 * belong to no kind. */
void brain_restore_culprit(struct brain *brain, const struct trail_subject *culprit);

/* Returns true once the records of all such versions are on this node's disk. */
bool brain_has_recorded_culprits(const struct brain *brain);

/* ---- safe mode (brain_config.safe_mode) */

/* Why the node takes no new pods, as other nodes see it in brain_member.pressure. */
#define BRAIN_SAFE_MODE_PRESSURE "its agent runs with --safe-mode"
bool brain_is_in_safe_mode(const struct brain *brain);

/* ---- reading; valid until the next brain_step */

struct brain_quarantine {
    char key[TRAIL_KEY_BYTES]; /* of the object */
    struct wire_version version;
    char record_key[BRAIN_QUARANTINE_KEY_BYTES];
    uint64_t reporter; /* a node that crashed */
    wall_ms_t since_wall_ms;
};

/* `is_current`: the object has not been edited or deleted since. Return false to stop. */
typedef bool (*brain_quarantine_visit)(void *context, const struct brain_quarantine *quarantine,
                                       bool is_current);
void brain_each_quarantine(const struct brain *brain, brain_quarantine_visit visit, void *context);
/* Returns true if the current version of `key` is quarantined. */
bool brain_is_quarantined(const struct brain *brain, const char *key);
bool brain_version_is_quarantined(const struct brain *brain, const struct wire_version *version);
/* Returns true if the namespace has BRAIN_QUARANTINES_BLOCKING records or more. Its controllers
 * then create no objects, and the API accepts writes there from cluster administrators only. */
bool brain_namespace_is_blocked(const struct brain *brain, const char *namespace_name);
/* Counts the reads that left out a quarantined object. Do not act on a decision during which it
 * rose. */
uint64_t brain_hidden_count(const struct brain *brain);

/* As brain_object and brain_each_object_after, but with quarantined objects: for showing, editing
 * and deleting them. Do nothing with such a body but parse it as JSON. */
bool brain_raw_object(const struct brain *brain, const char *key, struct brain_object *ret_object);
void brain_each_raw_object_after(const struct brain *brain, const char *prefix, const char *after,
                                 brain_object_visit visit, void *context);

#endif
