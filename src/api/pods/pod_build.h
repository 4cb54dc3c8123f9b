/* Builds one pod, or reuses its text. */
#ifndef SHOAL_API_PODS_POD_BUILD_H
#define SHOAL_API_PODS_POD_BUILD_H

#include "src/api/kinds/kinds.h"

/* One slice of a list, or one lookup. The core does not change meanwhile. */
struct pod_listing {
    struct api *api;
    const char *namespace_name; /* "" for all namespaces. */
    struct list_cursor *cursor;
    list_item add;
    void *context;
    /* The node of the last pod that was built. Its record is NULL if the node is not known. */
    struct core_member node;
    char node_name[256];
    bool takes_text;
    uint64_t classes_stamp;            /* Of all PriorityClasses; 0 until it is needed. */
    struct store_assignment_cursor at; /* The last assignment that was added. */
    bool is_at_separate;               /* Clients do not know that one by its `pod_uid`. */
    /* For each version of the current workload, the "owners" of its pods and, once they are needed,
     * its "hash", the "version", and the last "template". Assignments arrive grouped by workload.
     */
    json_t *templates;
    uint8_t workload_uid[16];
};

/* These return text only if the listing takes it. */
struct presented pod_build_assigned(struct pod_listing *listing,
                                    const struct wire_assignment *assignment,
                                    const struct model_key *workload);
struct presented pod_build_stored(struct pod_listing *listing, const struct store_object *object);

#endif
