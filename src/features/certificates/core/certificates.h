/* The state of the controller, which certificates.c and tasks.c share. */
#ifndef SHOAL_CERTIFICATES_CORE_CERTIFICATES_H
#define SHOAL_CERTIFICATES_CORE_CERTIFICATES_H

#include "base/tree.h"
#include "src/features/certificates/core/plan.h"

/* One TLS Secret of one Ingress. */
struct certificate {
    RB_ENTRY(certificate) node;
    /* "namespace/ingress/secret". If the last part is empty, the entry only stands for the need to
     * list the Secrets of the Ingress. */
    char *key;
    struct acme_subject subject;
    char order_key[MODEL_KEY_TEXT_BYTES_MAX], ingress_key[MODEL_KEY_TEXT_BYTES_MAX];
    boot_ms_t due_boot_ms;  /* When to plan again. */
    boot_ms_t hold_boot_ms; /* After a failed step, no change makes it due before this time. */
    enum acme_progress progress;
    /* From the last plan. */
    bool is_deferred, is_ordering;
    wall_ms_t expires_wall_ms;
    struct buf problem, expiry_warning;
};

/* A plan that is being carried out. */
struct certificate_task {
    struct certificates *certificates;
    struct certificate *certificate; /* NULL if the task is free. */
    struct acme_plan plan;
    bool has_ended; /* The next run frees it, and plans again for its Secret. */
};

struct certificates {
    uint64_t node;
    struct buf node_name;
    const struct secrets_host *host;
    RB_HEAD(certificate_tree, certificate) tree;
    struct certificate_task tasks[ACME_TASKS_MAX];
    boot_ms_t now_boot_ms;               /* Of the current call. */
    boot_ms_t due_boot_ms, rest_boot_ms; /* The controller runs at the later of the two. */
    uint64_t ingress_revision;           /* See `services_each_changed_ingress`. */
    bool must_list_all;                  /* Something has changed that concerns every Ingress. */
    bool may_take_over;                  /* The members have changed. */
};

/* Plans the next step and starts it in `task`, which must be free. Returns false if the entry is no
 * longer needed. */
bool certificate_advance(struct certificate *certificate, struct certificate_task *task,
                         const struct acme_node *node, const struct control_output *output);

/* Takes the `acme_result` of a call. */
void acme_take_event(void *state, struct instant now, const void *content,
                     const struct control_output *output);

#endif
