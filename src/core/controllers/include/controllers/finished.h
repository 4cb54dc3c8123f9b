/* Work that needs no attention (docs/adr/0264, docs/adr/0287). */
#ifndef SHOAL_CONTROLLERS_FINISHED_H
#define SHOAL_CONTROLLERS_FINISHED_H

#include "controllers/control.h"

/* These implement the functions of shoal/finished.h. */
bool control_is_passive(const struct control *control, const uint8_t uid[static 16]);
bool control_job_has_ended(const struct control *control, const uint8_t uid[static 16]);
int64_t control_steady_replicas(const struct control *control, const struct store *store,
                                const struct store_object *object);
/* Asserts that `control_steady_replicas` agrees with a count from nothing. */
void control_validate_steady(const struct control *control, const struct control_view *view);
/* Reports that assignments of the node are about to be dropped. O(assignments of the node). */
void control_wake_finished(struct control *control, const struct store *store, uint64_t node,
                           boot_ms_t now_boot_ms);

#endif
