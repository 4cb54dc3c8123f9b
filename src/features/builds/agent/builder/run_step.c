/* Executes RUN steps as single-container pods in a private runtime. Its host network is the network
 * of the build's pod. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/space.h"
#include "runtime/log.h"
#include "runtime/runtime.h"
#include "src/features/builds/agent/builder/build_internal.h"
#include "src/features/builds/agent/builder/run_mounts.h"

#define CONTAINER  "build"
#define STOP_MS    2000
#define FULL_BYTES ((uint64_t)1 << 20) /* The disk counts as full below this much free space. */
#define LOG_BYTES  ((size_t)64 << 10)
/* The OOM killer should pick a build before the node's pods. */
#define OOM_SCORE_ADJ 900

struct runner {
    struct build *build;
    uv_loop_t loop;
    uv_signal_t signals[3];
    struct runtime *runtime;
    unsigned int number; /* Counts the containers started. */
    char id[RUNTIME_POD_ID_CHARS + 1];
    /* Destination of the step's changes. The runtime's worker thread reads this field while the
     * container runs. */
    const char *upper;
    int keep_errnum;
    bool adopted, exited, gone, quit, interrupted;
    struct runtime_termination last;
};

/* ---- Callbacks */

static void fail_step(struct runner *runner, const char *message)
{
    runner->exited = true;
    runner->last = (struct runtime_termination){.exit_code = 128};
    TEXT_COPY(runner->last.message, message);
}

/* Fails the step on setup errors, which the runtime would otherwise retry forever. */
static void check_failures(struct runner *runner, const struct runtime_status *status)
{
    const struct runtime_container_status *container = status->containers;
    if (string_equal(status->reason, "FailedCreatePodSandBox"))
        fail_step(runner, status->message);
    else if (status->containers_count > 0 && container->state == RUNTIME_CONTAINER_WAITING &&
             string_equal(container->reason, "CreateContainerError"))
        fail_step(runner, container->message);
}

static void on_status(void *user, const struct runtime_status *status)
{
    struct runner *runner = user;
    if (!string_equal(status->id, runner->id))
        return;
    runner->gone = status->gone;
    if (status->containers_count > 0 && status->containers[0].has_terminated) {
        runner->exited = true;
        runner->last = status->containers[0].last;
    }
    if (!runner->exited)
        check_failures(runner, status);
    if (status->gone && !runner->exited)
        fail_step(runner, status->message);
}

static void on_adoption_done(void *user)
{
    ((struct runner *)user)->adopted = true;
}

static void on_quit(void *user)
{
    ((struct runner *)user)->quit = true;
}

static void on_signal(uv_signal_t *signal, int number)
{
    struct runner *runner = signal->data;
    struct error ignored = ERROR_INIT;
    runner->interrupted = true;
    if (runner->id[0] != '\0')
        (void)runtime_stop_pod(runner->runtime, runner->id, STOP_MS, "interrupted", &ignored);
}

/* Moves the container's upperdir to `upper`. Runs on the runtime's worker thread, before the
 * container's exit is reported. */
static void keep_layer(void *user, const char *pod_id, const char *directory)
{
    struct runner *runner = user;
    if (string_equal(pod_id, runner->id) && rename(directory, runner->upper) < 0)
        runner->keep_errnum = errno;
}

static void on_more(void *user)
{
    /* Nothing to do: the callback only needs to wake the event loop. */
}

/* ---- Setup and teardown */

int runner_new(struct build *build, struct runner **ret_runner, struct error *error)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    struct runner *runner = MEM_NEW(struct runner);
    buf_auto_t data_dir = BUF_INIT;
    runner->build = build;
    ASSERT(uv_loop_init(&runner->loop) == 0);
    for (size_t i = 0; i < ARRAY_LENGTH(numbers); i++) {
        ASSERT(uv_signal_init(&runner->loop, &runner->signals[i]) == 0);
        runner->signals[i].data = runner;
        uv_signal_start(&runner->signals[i], on_signal, numbers[i]);
        uv_unref((uv_handle_t *)&runner->signals[i]);
    }
    buf_printf(&data_dir, "%s/run", build->work_dir);
    const struct runtime_config config = {
        .loop = &runner->loop,
        .data_dir = buf_text(&data_dir),
        .run_dir = buf_text(&data_dir),
        .without_cgroups = true,
        .node_name = "build",
        .keep_layer = keep_layer,
        .keep_layer_user = runner,
    };
    const struct runtime_callbacks callbacks = {
        .user = runner, .on_status = on_status, .on_adoption_done = on_adoption_done};
    int result = runtime_open(&config, &callbacks, &runner->runtime, error);
    while (result == 0 && !runner->adopted)
        uv_run(&runner->loop, UV_RUN_ONCE);
    if (result < 0) {
        runner_free(runner);
        return error_prefix(error, "containers");
    }
    *ret_runner = runner;
    return 0;
}

void runner_free(struct runner *runner)
{
    if (runner == NULL)
        return;
    if (runner->runtime != NULL) {
        runtime_shutdown(runner->runtime, 0, on_quit, runner);
        while (!runner->quit)
            uv_run(&runner->loop, UV_RUN_ONCE);
        runtime_close(runner->runtime);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(runner->signals); i++)
        uv_close((uv_handle_t *)&runner->signals[i], NULL);
    while (uv_run(&runner->loop, UV_RUN_DEFAULT) != 0)
        ;
    ASSERT(uv_loop_close(&runner->loop) == 0);
    mem_free(runner);
}

/* ---- Running one step */

struct container_args {
    const char **argv, **layers;
    struct runtime_env *env;
    size_t env_count;
};

static void build_args(const struct step *step, const struct image_strings *directories,
                       json_t *env, struct container_args *container_args)
{
    size_t argv_count = json_array_size(step->argv);
    *container_args = (struct container_args){
        .argv = MEM_NEW_ARRAY(const char *, argv_count + 1),
        .layers = MEM_NEW_ARRAY(const char *, directories->count + 1),
        .env = MEM_NEW_ARRAY(struct runtime_env, json_object_size(env) + 1),
    };
    for (size_t i = 0; i < argv_count; i++)
        container_args->argv[i] = json_text(json_array_get(step->argv, i));
    for (size_t i = 0; i < directories->count; i++)
        container_args->layers[i] = directories->items[directories->count - 1 - i];
    JSON_OBJECT_FOREACH (name, value, env)
        container_args->env[container_args->env_count++] =
            (struct runtime_env){.name = name, .value = json_text(value)};
}

static int start(struct runner *runner, const struct step *step,
                 const struct image_strings *directories, struct error *error)
{
    struct container_args container_args;
    struct mounts mounts;
    if (mounts_create(runner->build, step, &mounts, error) < 0) {
        mounts_fini(&mounts);
        return -1;
    }
    json_auto_t *env = step_environment(runner->build, step);
    build_args(step, directories, env, &container_args);
    const struct build_confinement *confinement = &runner->build->options->confinement;
    const struct runtime_container container = {
        .name = CONTAINER,
        .layers = container_args.layers,
        .layers_count = directories->count,
        .argv = container_args.argv,
        .argv_count = json_array_size(step->argv),
        .env = container_args.env,
        .env_count = container_args.env_count,
        .cwd = step->directory,
        .user = step->user,
        .run_as_uid = RUNTIME_ID_UNSET,
        .run_as_gid = RUNTIME_ID_UNSET,
        .must_not_be_root = confinement->must_not_be_root,
        .no_new_privs = confinement->no_new_privs,
        .caps_drop = confinement->caps_drop,
        .caps_drop_count = confinement->caps_drop_count,
        .oom_score_adj = OOM_SCORE_ADJ,
        .mounts = mounts.mounts,
        .mounts_count = mounts.count,
    };
    const struct runtime_pod pod = {
        .id = runner->id,
        .name = "build",
        .namespace_name = "build",
        .uid = runner->id,
        .host_network = !step->no_network,
        .restart_policy = RUNTIME_RESTART_NEVER,
        .containers = &container,
        .containers_count = 1,
        .volumes = mounts.volumes,
        .volumes_count = mounts.count,
    };
    int result = runtime_start_pod(runner->runtime, &pod, error);
    mounts_fini(&mounts);
    mem_free(container_args.argv);
    mem_free(container_args.layers);
    mem_free(container_args.env);
    return result;
}

/* Prints the container's new output. Returns true at the end of the log. */
static bool show_log(struct runner *runner, struct runtime_log *log)
{
    buf_auto_t text = BUF_INIT;
    struct error ignored = ERROR_INIT;
    enum runtime_log_state state = RUNTIME_LOG_MORE;
    while (state == RUNTIME_LOG_MORE) {
        if (runtime_log_read(log, &text, LOG_BYTES, &state, &ignored) < 0)
            state = RUNTIME_LOG_END;
        if (text.size_bytes > 0)
            print_output(runner->build, text.data, text.size_bytes);
        buf_clear(&text);
    }
    return state == RUNTIME_LOG_END;
}

static void follow(struct runner *runner)
{
    const struct runtime_log_options options = {
        .container = CONTAINER, .follow = true, .tail_lines = -1};
    struct runtime_log *log = NULL;
    struct error ignored = ERROR_INIT;
    while (!runner->exited) {
        uv_run(&runner->loop, UV_RUN_ONCE);
        if (log == NULL && runtime_log_open(runner->runtime, runner->id, &options, on_more, runner,
                                            &log, &ignored) < 0)
            log = NULL;
        if (log != NULL)
            (void)show_log(runner, log);
    }
    runtime_log_close(log);
}

static bool disk_is_full(const struct build *build)
{
    struct space disk;
    return space_of_fd(build->work_fd, &disk) == 0 && disk.free_bytes < FULL_BYTES;
}

static int step_result(const struct runner *runner, struct error *error)
{
    const struct runtime_termination *last = &runner->last;
    if (runner->interrupted)
        return error_set(error, ERROR_DENIED, "interrupted");
    if (last->exit_code == 0 && runner->keep_errnum != 0)
        return error_set_errno(error, runner->keep_errnum, "cannot save the step's layer");
    if (last->exit_code == 0)
        return 0;
    if (string_equal(last->reason, "StartError") || last->reason[0] == '\0')
        return error_set(error, ERROR_INVALID, "%s", last->message);
    /* Report a full disk here, because the step could not have written its own error message. */
    if (disk_is_full(runner->build))
        return error_set(error, ERROR_NO_SPACE, "exit status %d; the disk of %s is full",
                         last->exit_code, runner->build->work_dir);
    return error_set(
        error, ERROR_INVALID, "exit status %d%s", last->exit_code,
        last->exit_code == 128 + SIGKILL ? "; the build may have exceeded its memory limit" : "");
}

bool runner_is_interrupted(struct runner *runner)
{
    uv_run(&runner->loop, UV_RUN_NOWAIT);
    return runner->interrupted;
}

int runner_run(struct runner *runner, const struct step *step,
               const struct image_strings *directories, const char *upper, struct error *error)
{
    struct error ignored = ERROR_INIT;
    runner->exited = runner->gone = false;
    runner->upper = upper;
    runner->keep_errnum = 0;
    TEXT_FORMAT(runner->id, "%016llx%08x%08x", (unsigned long long)uv_hrtime(),
                (unsigned int)getpid(), ++runner->number);
    if (runner->interrupted)
        return error_set(error, ERROR_DENIED, "interrupted");
    if (start(runner, step, directories, error) < 0)
        return -1;
    follow(runner);
    int result = step_result(runner, error);
    if (!runner->gone && runtime_stop_pod(runner->runtime, runner->id, 0, "", &ignored) == 0)
        while (!runner->gone)
            uv_run(&runner->loop, UV_RUN_ONCE);
    runner->id[0] = '\0';
    return result;
}
