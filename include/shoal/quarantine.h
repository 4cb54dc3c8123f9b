/* Quarantine hides an object that crashes agents, so that only the object fails and not the cluster
 * (docs/adr/0051).
 *
 * The agent reads the trail when it crashes or hangs. After a second crash on one version, it
 * passes that version to `core_restore_culprit`. The core replicates a record of it, and on every
 * node the read functions of shoal/core.h then omit that version. Editing or deleting the object
 * ends its quarantine, as does deleting the record. */
#ifndef SHOAL_QUARANTINE_H
#define SHOAL_QUARANTINE_H

#include "base/trail.h"
#include "shoal/core.h"

/* The key of a record is this prefix followed by the version's HLC and writer in hex. */
#define CORE_QUARANTINE_PREFIX    "quarantines.shoal.dev//"
#define CORE_QUARANTINE_KEY_BYTES 64
/* A namespace is blocked once it has this many quarantine records. One faulty template can cause
 * two, for a Deployment and its ReplicaSet. */
#define CORE_QUARANTINES_BLOCKING 5
/* `core_enter_newest` ignores objects older than this. */
#define CORE_SUSPECT_AGE_MS_MAX 600000

/* ---- Attributing a crash */

/* Returns the crash trail, which lives as long as the core. */
const struct trail *core_trail(const struct core *core);
/* Call these before and after processing the object `key`, which need not exist.
 * CORE_OBJECTS_FOREACH and `core_each_version` already do so for their visitors. */
void core_enter(const struct core *core, const char *key);
void core_leave(const struct core *core);
/* Like `core_enter`, for a client's request to write `key` at `wall_ms`. If the agent crashes, no
 * object is quarantined, but the crash counts toward blocking the namespace. */
void core_enter_request(const struct core *core, const char *key, wall_ms_t wall_ms);
/* Like `core_enter`, for work that combines many objects. Blames the most recently written object
 * whose key starts with one of the NULL-terminated `prefixes` (`services_newest_object`). */
void core_enter_newest(const struct core *core, const char *const *prefixes, wall_ms_t wall_ms);

/* Quarantines a version, whether or not this node has it. Call before EVENT_START. Ignores keys of
 * unknown kinds. */
void core_restore_culprit(struct core *core, const struct trail_subject *culprit);

/* Returns true once every version passed to `core_restore_culprit` has a quarantine record on this
 * node's disk. */
bool core_has_recorded_culprits(const struct core *core);

/* ---- Safe mode (core_config.safe_mode) */

bool core_is_in_safe_mode(const struct core *core);

/* ---- reading; valid until the next core_step */

struct core_quarantine {
    char key[TRAIL_KEY_BYTES]; /* The object's key. */
    struct wire_version version;
    char record_key[CORE_QUARANTINE_KEY_BYTES];
    uint64_t reporter; /* A node that crashed on this version. */
    wall_ms_t since_wall_ms;
};

/* `is_current` is true if the object has not been edited or deleted since it was quarantined.
 * Return false to stop. */
typedef bool (*core_quarantine_visit)(void *context, const struct core_quarantine *quarantine,
                                      bool is_current);
void core_each_quarantine(const struct core *core, core_quarantine_visit visit, void *context);
/* Returns true if the current version of `key` is quarantined. */
bool core_is_quarantined(const struct core *core, const char *key);
bool core_version_is_quarantined(const struct core *core, const struct wire_version *version);
/* Returns true if the namespace has CORE_QUARANTINES_BLOCKING records or more. Controllers then
 * create no objects in it, and the API accepts writes there only from cluster administrators. */
bool core_namespace_is_blocked(const struct core *core, const char *namespace_name);
/* Returns how many reads have omitted a quarantined object. If the count increases while you make a
 * decision, do not act on that decision. */
uint64_t core_hidden_count(const struct core *core);
/* Returns a number that changes with any object, or 0 while a quarantine may hide one. */
uint64_t core_objects_epoch(const struct core *core);

/* Like `core_get`, but including quarantined objects, so that they
 * can be shown, edited and deleted. Such a body may only be parsed as JSON. */
bool core_raw_object(const struct core *core, const char *key, struct store_object *ret_object);

#endif
