/* What to do when a local file changes: the entries of `develop.watch`, and one rule for each bind
 * mount whose files `shoal up` copies. */
#ifndef SHOAL_CLI_WATCH_DEVELOP_WATCH_H
#define SHOAL_CLI_WATCH_DEVELOP_WATCH_H

#include "base/arena.h"
#include "dockerfile/ignore.h"
#include "src/cli/project/up.h"
#include "src/cli/watch/change_detection.h"

enum watch_action {
    WATCH_NOTHING,
    WATCH_EXEC,    /* Run the rule's command in each container that got the files. */
    WATCH_RESTART, /* Replace the service's pods. */
    WATCH_DEPLOY,  /* Run `shoal up` for the service, which builds and copies what it needs. */
};

struct watch_rule {
    const struct compose_service *service;
    const char *target;       /* Where the files are sent, or NULL if they are not. */
    enum watch_action action; /* The action to take after a change. */
    const json_t *command;
    bool is_mount;
    bool is_durable; /* The target is in a PVC, so the files outlive the container. */
    bool starts_with_all;
    struct dockerfile_ignore ignore, include, build_ignore;
    const char
        *build_prefix; /* The root's path in the build context, with a "/" unless it is "". */

    struct watch_tree tree;
    json_t *in_image;     /* The paths that the target may have from the image, as keys. */
    json_t *cursors;      /* Maps each destination to the version of the tree that it has. */
    json_int_t reported;  /* The version for which `action` was last taken. */
    json_int_t attempted; /* The last version for which a pod was created to deliver it. */
};

struct watch_rules {
    struct watch_rule *items;
    size_t count, capacity;
    struct arena arena;
};

/* Reads the rules of the selected services of `up`, which must outlive them, and warns about what
 * cannot be watched. The trees are not scanned yet. */
void watch_rules_init(struct watch_rules *rules, const struct up *up);
void watch_rules_fini(struct watch_rules *rules);

#endif
