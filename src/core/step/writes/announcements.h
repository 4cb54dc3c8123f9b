/* The deletions that origins have announced to this voter (proto/commits.md 9). A tombstone wins
 * every merge, so one that is stranded on a failed node would later undo the majority's writes. The
 * voters therefore finish such a deletion before the object can be written again. */
#ifndef SHOAL_STEP_WRITES_ANNOUNCEMENTS_H
#define SHOAL_STEP_WRITES_ANNOUNCEMENTS_H

#include "src/core/step/core_internal.h"

/* A voter resumes no deletion that was announced less than this long ago. */
#define ANNOUNCEMENT_RESUME_MIN_MS 1000

struct announcements {
    struct announcement *items;
    size_t count, capacity;
    size_t size_bytes;
    boot_ms_t check_boot_ms, swept_boot_ms;
};

void announcements_fini(struct announcements *announcements);
/* Remembers the deletion in `message`, which is copied. `companion` may be NULL. Returns false if
 * the record deletes nothing, or if the table is full and another node is the origin. */
bool announcements_add(struct core *core, const char *key, const char *companion,
                       const struct wire_commit *message);
/* Returns true while a deletion of the object `key` is announced and its outcome is open. */
bool announcements_hold(const struct core *core, const char *key);
/* Forgets the deletions that are decided, and passes those whose origin has failed to `resume`. The
 * request's body is the encoded proposal. `resume` returns false if it has to be called again
 * later. */
void announcements_settle(struct core *core,
                          bool (*resume)(struct core *core, const struct core_request *request));
/* Forgets the deletion that was resumed as `request`. */
void announcements_end(struct core *core, uint64_t request);
boot_ms_t announcements_deadline(const struct core *core);

#endif
