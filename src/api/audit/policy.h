/* Decides what an audit policy records about a request. */
#ifndef SHOAL_API_AUDIT_POLICY_H
#define SHOAL_API_AUDIT_POLICY_H

#include <jansson.h>

#include "src/api/auth/roles.h"

/* Each level includes the preceding ones. */
enum audit_level { AUDIT_NONE, AUDIT_METADATA, AUDIT_REQUEST, AUDIT_REQUEST_RESPONSE };
enum audit_stage { AUDIT_RECEIVED, AUDIT_STARTED, AUDIT_COMPLETE, AUDIT_PANIC };

/* The names in policies and records. Each list ends with NULL. */
extern const char *const audit_levels[], *const audit_stages[];

struct audit_choice {
    enum audit_level level;
    unsigned omitted_stages; /* A bit for each `enum audit_stage`. */
    bool omits_managed_fields;
};

/* Applies the first rule that matches. `user` is a UserInfo. `is_denied` is true once the response
 * is known to be 401 or 403. O(size of the policy). */
struct audit_choice audit_policy_choose(const json_t *policy, const json_t *user,
                                        const struct access_attrs *attrs, bool is_denied);

#endif
