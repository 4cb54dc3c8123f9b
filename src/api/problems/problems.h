/* Finds the problems of the cluster, for `shoal status`, the dashboard and alerts
 * (docs/adr/0099, docs/reference/problems.md). */
#ifndef SHOAL_API_PROBLEMS_PROBLEMS_H
#define SHOAL_API_PROBLEMS_PROBLEMS_H

#include "src/api/request/request.h"

/* Limits on the problems of one scan. The cluster's own have a separate limit, so that tenants
 * cannot crowd them out. */
#define PROBLEMS_PER_NAMESPACE_MAX 100
#define PROBLEMS_OF_NAMESPACES_MAX 1000
#define PROBLEMS_OF_CLUSTER_MAX    1000

enum problem_severity { PROBLEM_SEVERITY_ERROR, PROBLEM_SEVERITY_WARNING, PROBLEM_SEVERITY_NOTE };
const char *problem_severity_name(enum problem_severity severity);

/* One reason why one object, or the cluster, needs attention. The strings are owned, valid UTF-8,
 * and "" if they do not apply. */
struct problem {
    char *key; /* The same on every node, for as long as the problem lasts. */
    char *reason;
    enum problem_severity severity;
    const struct model_kind_info *kind; /* NULL if the problem has no object. */
    char *namespace_name, *name;
    /* A user sees the problem if they may list these kinds in the namespace. Each may be NULL. */
    const struct model_kind_info *reveals[2];
    bool reveals_credential; /* They must also be allowed to manage its credentials. */
    char *cause;             /* The key of the problem from which this one follows. */
    /* The problems whose keys start with this prefix cannot be observed while this one lasts. */
    char *hides;
    bool is_routine; /* Healthy clusters also pass through this state, for example in a rollout. */
    bool is_muted;   /* It starts no alert, because it may be brief or another problem has one. */
    /* How long the problem must last before it deserves an alert. A note with 0 never does. */
    uint32_t hold_s;
    uint64_t progress; /* Changes while the cluster is still working toward a solution. */
    json_t *details;   /* Never empty. See docs/reference/problems.md. */
};

struct problem_list {
    struct problem *items;
    size_t count, capacity;
    size_t namespaced_count;
    bool omits_namespaced; /* PROBLEMS_OF_NAMESPACES_MAX was reached and noted. */
    size_t visited_count;  /* Stored objects. */
    size_t
        skipped_count; /* The Jobs and Pods that needed no diagnosis, mostly because they wait. */
    json_t *indexes;   /* The position of each key in `items`. */
    json_t *counts;    /* The number of problems in each namespace. */
};

/* Appends one line that names the subjects of the first detail, and what is wrong with them. */
void problem_summarize(const struct problem *problem, struct buf *text);
/* Returns the hint of the first detail, which is never empty. */
const char *problem_hint(const struct problem *problem);

/* ---- scan.c */

/* A search for problems that spans several event loop iterations. */
struct problem_scan;
/* Searches one namespace, or the whole cluster if `namespace_name` is "". If `user` is not NULL,
 * the result includes the expiration of their token, and must be shown to nobody else. */
struct problem_scan *problem_scan_new(struct api *api, const char *namespace_name,
                                      const struct access_user *user);
void problem_scan_free(struct problem_scan *scan); /* Accepts NULL. */
/* Continues until the iteration's budget is used. Returns the result, which belongs to the scan, or
 * NULL if the function must be called again. */
const struct problem_list *problem_scan_continue(struct problem_scan *scan);

/* ---- serve.c: GET /shoal/v1/problems */
void problems_handle(struct api_request *request);

#endif
