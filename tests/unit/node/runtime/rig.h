/* A private node for one test: temporary directories, network and mount namespaces, a parent
 * cgroup, an image with a static BusyBox, and the runtime on an event loop. rig_fini() shuts it
 * down, and fails the test if a process, cgroup, mount or pod file is left, or if the shim logged
 * anything. */
#ifndef SHOAL_TESTS_RUNTIME_RIG_H
#define SHOAL_TESTS_RUNTIME_RIG_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include <uv.h>

#include "base/buf.h"
#include "runtime/log.h"
#include "runtime/runtime.h"

#define RIG_PODS_MAX       64
#define RIG_CONTAINERS_MAX 8
#define RIG_WAIT_MS        60000 /* Generous, to allow for sanitizers and a busy host. */

/* A copy of a pod's most recent report. */
struct rig_pod {
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct runtime_status status; /* Its pointers refer to this struct. */
    struct runtime_container_status containers[RIG_CONTAINERS_MAX];
    char names[RIG_CONTAINERS_MAX][64];
    uint8_t tag[RUNTIME_TAG_BYTES_MAX];
    unsigned reports_count;
    bool was_ready;
    bool adopted;
    bool lost;
};

struct rig {
    uv_loop_t loop;
    struct runtime *runtime;
    struct runtime_config config;
    char dir[128];
    char data_dir[160];
    char run_dir[160];
    char image_dir[160];
    char cgroup_parent[64];
    const char *layers[1];
    struct rig_pod pods[RIG_PODS_MAX];
    unsigned pods_count;
    unsigned problems_count;
    char problem[ERROR_MESSAGE_BYTES_MAX];
    bool adoption_done;
    bool has_final_statuses;
    bool shut_down;
    void *podnet;
};

/* Creates the directories, namespaces and image. Tests may change `config` before rig_open(). */
void rig_init(struct rig *rig);
/* Gives pods addresses. Call it before rig_open(), and close `podnet` after rig_fini(). */
void rig_open_podnet(struct rig *rig);
/* Opens the runtime on the rig's directories, as a starting agent would. */
void rig_open(struct rig *rig);
/* Closes the runtime and leaves the pods running, as an exiting agent would. */
void rig_close(struct rig *rig);
/* Stops everything, checks for leftovers and removes the directories. Opens the runtime first if it
 * is closed. */
void rig_fini(struct rig *rig);

/* Returns the pod ID for a number, formatted as "%032x". */
const char *rig_id(unsigned number);
/* A pod with one container, "main", that runs `/bin/sh -c SCRIPT`. Its strings and the rig must
 * outlive it. */
struct rig_spec {
    struct runtime_pod pod;
    struct runtime_container containers[RIG_CONTAINERS_MAX];
    const char *argv[4];
};
void rig_script(struct rig *rig, struct rig_spec *spec, unsigned number, const char *script);

void rig_start(struct rig *rig, const struct rig_spec *spec);
void rig_stop(struct rig *rig, unsigned number, uint32_t grace_ms);

struct rig_pod *rig_pod(struct rig *rig, unsigned number);
/* Runs the loop until the predicate holds. Fails the test after RIG_WAIT_MS. */
void rig_wait(struct rig *rig, bool (*holds)(struct rig *rig, void *user), void *user,
              const char *what);
void rig_wait_phase(struct rig *rig, unsigned number, enum runtime_phase phase);
void rig_wait_running(struct rig *rig, unsigned number);
void rig_wait_terminated(struct rig *rig, unsigned number);
void rig_wait_gone(struct rig *rig, unsigned number);
void rig_wait_restarts(struct rig *rig, unsigned number, uint32_t count);

/* Returns the log of `container`, or of the first container if it is NULL. Release with
 * mem_free(). */
char *rig_log(struct rig *rig, unsigned number, const char *container);
/* Runs `script` to completion in a new pod and returns its log. Release with mem_free(). */
char *rig_run(struct rig *rig, const char *script);
/* Waits until the log of the pod's container contains `text`. */
void rig_wait_log(struct rig *rig, unsigned number, const char *text);

pid_t rig_shim_pid(struct rig *rig);
/* Returns true if the rig's cgroups contain any process other than the shim. */
bool rig_has_processes(struct rig *rig);

/* Runs the shim if invoked as one, and the test suite otherwise. */
#include <check.h>
int rig_main(int argc, char **argv, Suite *(*suite)(void));

#endif
