/* Five API rigs (api/rig.h) that form a cluster in virtual time, and the real command line as their
 * client. The nodes are numbered from 1, and named n1 to n5. A message takes 1 ms. */
#ifndef SHOAL_TESTS_CLI_CLUSTER_H
#define SHOAL_TESTS_CLI_CLUSTER_H

#include <check.h>

#include "tests/unit/api/rig.h"

#define NODES     5
#define NODES_MAX 100

struct node {
    struct rig rig;
    int side;                     /* Only nodes on the same side of a partition reach each other. */
    bool is_suspended;            /* It neither runs nor receives. Its peers see a power failure. */
    boot_ms_t deaf_until_boot_ms; /* It loses all messages until then. */
    boot_ms_t due_boot_ms;        /* Without input, it has no work until then. */
};

extern struct node nodes[NODES_MAX + 1];
extern boot_ms_t cluster_boot_ms;

/* ---- cluster.c */
/* Runs the tests, each on a new cluster in which all nodes are voters. Returns the exit code. */
int cluster_main(const char *name, TCase *tcase);
/* Forms a cluster of the first `count` nodes. The others join once they are not suspended. If
 * `capacities` is not NULL, it has one for each node, and there are no others. */
void cluster_form(int count, const struct wire_resources *capacities);
void cluster_event(int node, const struct event *event);
/* For the callbacks of a rig: returns the node that calls them. */
int cluster_running_node(void);
void cluster_run(uint64_t duration_ms);
void cluster_put(struct rig_connection *connection, struct bytes data);
/* Returns the first bytes of the response, with its head. Valid until the next call. If
 * `headers` has a token, the request goes to the public listener. */
const char *cluster_request(int node, const char *method, const char *url, const char *headers,
                            const char *body);
#define GET(node, url, headers) cluster_request(node, "GET", url, headers, "")

/* ---- cluster_shell.c. Commands are split at spaces. These return stdout followed by stderr, which
 * is valid until the next command. */
const char *shoal_exits(int code, int node, const char *input, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
#define SHOAL(node, ...)      shoal_exits(0, node, NULL, __VA_ARGS__)
#define APPLY(node, manifest) shoal_exits(0, node, manifest, "apply -f -")
/* Is called once, when a command next pauses. It may run other commands. */
extern void (*shoal_meanwhile)(void);

/* Returns the number of Ready pods on the node `on`, or on all if that is 0. `app` may be NULL. */
int ready_pods(int via, const char *app, int on);
bool text_matches(const char *text, const char *regex);
#define EXPECT_MATCH(text, regex)                                                                  \
    do {                                                                                           \
        const char *actual = (text);                                                               \
        ck_assert_msg(text_matches(actual, regex), "no /%s/ in:\n%.3000s", regex, actual);         \
    } while (0)

/* Strings may be NULL. The last three hold YAML fields, each followed by a comma. */
struct workload {
    const char *kind, *name, *image, *cpu;
    int replicas;
    const char *metadata, *spec, *pod;
};
/* Returns a manifest that is valid until the next call. The default is the Deployment "web". */
const char *workload_manifest(struct workload workload);
#define WORKLOAD(...) workload_manifest((struct workload){__VA_ARGS__})

#endif
