/* Runs the pods' commands before and after a capture. A file on disk marks each pod whose post hook
 * is due, so that the next agent runs it after a crash. */
#include "src/agent/volumes/capture_hooks.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/pod/snapshot_hooks.h"
#include "os/file.h"
#include "runtime/active_pods.h"
#include "runtime/exec.h"
#include "runtime/freeze.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/volumes/volumes_internal.h"

/* The timeout of a hook during the agent's startup or shutdown. */
#define HURRIED_TIMEOUT_MS 5000
#define OUTPUT_BYTES       160

struct hooked_pod {
    char id[RUNTIME_POD_ID_CHARS + 1];
    char name[RUNTIME_NAME_CHARS_MAX + 1];
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    char container[RUNTIME_NAME_CHARS_MAX + 1];
    struct model_snapshot_hooks hooks;
};

struct capture_hooks {
    LIST_ENTRY(capture_hooks) in_volumes;
    struct agent *agent;
    struct hooked_pod *pods;
    size_t pods_count, pods_capacity;
    struct error invalid; /* A pod's annotations cannot be used. */
    size_t reached_count; /* The pods whose post hook is due. */
    bool have_run;
    struct resumption *resumption; /* Set if an earlier agent ran the pre hook. */
    boot_ms_t give_up_boot_ms;     /* No post hook starts after this. 0 until the agent stops. */

    bool is_post;
    struct error *error;
    void (*done)(void *user);
    void *user;

    const struct hooked_pod *running;
    struct runtime_exec *exec;
    uv_timer_t timer;
    char output[OUTPUT_BYTES]; /* The start of the command's stderr. */
};

/* Never chooses an ephemeral container, which may have privileges that the pod's author lacks. */
static const char *choose_container(const struct podspec *podspec)
{
    const struct model_pod *spec = &podspec->spec;
    const char *name = model_pairs_get(&spec->annotations, MODEL_HOOK_CONTAINER);
    if (name == NULL)
        return spec->fields.containers.items[0]->name;
    for (size_t i = 0; i < spec->all_containers.count; i++)
        if (string_equal(podspec->spec.all_containers.items[i]->name, name))
            return name;
    return NULL;
}

static void read_hooks(struct capture_hooks *hooks, const struct runtime_pod *pod,
                       struct hooked_pod *hooked)
{
    struct podspec *podspec = pod_object_describe(hooks->agent, pod);
    if (podspec == NULL)
        return;
    const char *container = choose_container(podspec);
    if (container == NULL)
        error_set(&hooks->invalid, ERROR_INVALID,
                  "annotation " MODEL_HOOK_CONTAINER " names no container");
    else if (model_snapshot_hooks_decode(&podspec->spec.annotations, &hooked->hooks,
                                         &hooks->invalid) == 0)
        TEXT_COPY(hooked->container, container);
    if (hooks->invalid.code != ERROR_NONE)
        error_prefix(&hooks->invalid, "pod %s", pod->name);
    podspec_free(podspec);
}

static void add_pod(struct capture_hooks *hooks, const struct runtime_pod *pod)
{
    MEM_GROW(hooks->pods, hooks->pods_count, hooks->pods_capacity);
    struct hooked_pod *hooked = &hooks->pods[hooks->pods_count++];
    *hooked = (struct hooked_pod){.id = ""};
    TEXT_COPY(hooked->id, pod->id);
    TEXT_COPY(hooked->name, pod->name);
    TEXT_COPY(hooked->namespace_name, pod->namespace_name);
    read_hooks(hooks, pod, hooked);
}

static struct capture_hooks *create(struct agent *agent)
{
    struct capture_hooks *hooks = MEM_NEW(struct capture_hooks);
    hooks->agent = agent;
    LIST_INSERT_HEAD(&agent->volumes->capture_hooks, hooks, in_volumes);
    loop_timer_init(agent, &hooks->timer, hooks);
    return hooks;
}

struct capture_hooks *capture_hooks_new(struct agent *agent, const char *const *paths, size_t count)
{
    struct capture_hooks *hooks = create(agent);
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime) {
        size_t i = 0;
        while (i < count && !runtime_pod_writes_to(pod, paths[i]))
            i++;
        if (i < count && hooks->invalid.code == ERROR_NONE)
            add_pod(hooks, pod);
    }
    return hooks;
}

/* Names the empty file that tells the next agent that the pod's post hook is due. */
static const char *marker_of(const struct agent *agent, const char *pod_id,
                             char path[static PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s/post-hook-%s", agent->options->run_dir, pod_id);
    return path;
}

void capture_hooks_free(struct capture_hooks *hooks)
{
    if (hooks == NULL)
        return;
    for (size_t i = 0; i < hooks->pods_count; i++)
        model_snapshot_hooks_fini(&hooks->pods[i].hooks);
    mem_free(hooks->pods);
    LIST_REMOVE(hooks, in_volumes);
    uv_close((uv_handle_t *)&hooks->timer, loop_free_data);
}

/* ---- One command */

static void run_next(struct capture_hooks *hooks);

/* Does not keep the error's code, from which callers would conclude something about the PVC. */
static void note_failure(struct capture_hooks *hooks, const char *what)
{
    if (hooks->error->code == ERROR_NONE)
        error_set(hooks->error, ERROR_IO, "the %s-snapshot hook of pod %s %s%s%s",
                  hooks->is_post ? "post" : "pre", hooks->running->name, what,
                  hooks->output[0] != '\0' ? ": " : "", hooks->output);
}

static void on_output(void *user, bool is_error, struct bytes data)
{
    struct capture_hooks *hooks = user;
    size_t length = strlen(hooks->output);
    for (size_t i = 0; is_error && i < data.size_bytes && length + 1 < OUTPUT_BYTES; i++)
        hooks->output[length++] =
            data.data[i] > ' ' && data.data[i] <= '~' ? (char)data.data[i] : ' ';
    hooks->output[length] = '\0';
}

static void on_writable(void *user)
{
}

static void on_ended(void *user, int exit_code, const struct error *error)
{
    struct capture_hooks *hooks = user;
    char what[OUTPUT_BYTES];
    hooks->exec = NULL;
    uv_timer_stop(&hooks->timer);
    if (error != NULL)
        TEXT_FORMAT(what, "failed: %.140s", error->message);
    else
        TEXT_FORMAT(what, "exited with code %d", exit_code);
    if (error != NULL || exit_code != 0)
        note_failure(hooks, what);
    run_next(hooks);
}

static void on_timeout(uv_timer_t *timer)
{
    struct capture_hooks *hooks = timer->data;
    runtime_exec_close(hooks->exec);
    hooks->exec = NULL;
    note_failure(hooks, "timed out");
    run_next(hooks);
}

/* Returns true if the command is running. A container that is not running has nothing to prepare,
 * so its hook is skipped. */
static bool start_hook(struct capture_hooks *hooks, const struct hooked_pod *pod)
{
    const struct model_hook_command *command = hooks->is_post ? &pod->hooks.post : &pod->hooks.pre;
    const struct runtime_exec_options options = {.container = pod->container,
                                                 .argv = (const char *const *)command->argv,
                                                 .argv_count = command->argv_count};
    const struct runtime_exec_callbacks callbacks = {hooks, on_output, on_writable, on_ended};
    struct runtime_status status;
    struct error error = ERROR_INIT;
    hooks->running = pod;
    hooks->output[0] = '\0';
    if (command->argv_count == 0 ||
        runtime_pod_status(hooks->agent->runtime, pod->id, &status, &error) < 0)
        return false;
    if (runtime_exec_start(hooks->agent->runtime, pod->id, &options, &callbacks, &hooks->exec,
                           &error) < 0) {
        snprintf(hooks->output, OUTPUT_BYTES, "%.150s", error.message);
        if (error.code != ERROR_CONFLICT)
            note_failure(hooks, "cannot start");
        return false;
    }
    runtime_exec_close_input(hooks->exec);
    uv_timer_start(&hooks->timer, on_timeout, pod->hooks.timeout_ms, 0);
    if (hooks->resumption != NULL || hooks->agent->closing)
        capture_hooks_hurry(hooks);
    hooks->have_run = true;
    return true;
}

/* ---- The sequence */

/* Keeps a volume with many pods from delaying the shutdown. The next agent runs what is left. */
static bool is_out_of_time(struct capture_hooks *hooks)
{
    if (hooks->agent->closing && hooks->give_up_boot_ms == 0)
        hooks->give_up_boot_ms = agent_now().boot_ms + HURRIED_TIMEOUT_MS;
    return hooks->agent->closing && agent_now().boot_ms > hooks->give_up_boot_ms;
}

static void run_next(struct capture_hooks *hooks)
{
    char path[PATH_MAX];
    if (!hooks->is_post && hooks->agent->closing && hooks->error->code == ERROR_NONE)
        error_set(hooks->error, ERROR_UNAVAILABLE, "the agent is stopping");
    while (!hooks->is_post && hooks->reached_count < hooks->pods_count &&
           hooks->error->code == ERROR_NONE) {
        const struct hooked_pod *pod = &hooks->pods[hooks->reached_count++];
        if (pod->hooks.post.argv_count > 0)
            fd_close(
                open(marker_of(hooks->agent, pod->id, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
        if (start_hook(hooks, pod))
            return;
    }
    while (hooks->is_post && hooks->reached_count > 0 && !is_out_of_time(hooks))
        if (start_hook(hooks, &hooks->pods[--hooks->reached_count]))
            return;
    for (size_t i = hooks->reached_count; hooks->is_post && i < hooks->pods_count; i++)
        (void)unlink(marker_of(hooks->agent, hooks->pods[i].id, path));
    hooks->done(hooks->user);
}

static void run(struct capture_hooks *hooks, bool is_post, struct error *error,
                void (*done)(void *user), void *user)
{
    hooks->is_post = is_post;
    hooks->error = error;
    hooks->done = done;
    hooks->user = user;
    run_next(hooks);
}

void capture_hooks_run_pre(struct capture_hooks *hooks, struct error *error,
                           void (*done)(void *user), void *user)
{
    if (error->code == ERROR_NONE)
        *error = hooks->invalid;
    run(hooks, false, error, done, user);
}

void capture_hooks_run_post(struct capture_hooks *hooks, struct error *error,
                            void (*done)(void *user), void *user)
{
    run(hooks, true, error, done, user);
}

size_t capture_hooks_pods_count(const struct capture_hooks *hooks)
{
    return hooks->pods_count;
}

bool capture_hooks_have_run(const struct capture_hooks *hooks)
{
    return hooks->have_run;
}

bool capture_hooks_are_running(const struct agent *agent, const char *namespace_name)
{
    const struct capture_hooks *hooks;
    LIST_FOREACH (hooks, &agent->volumes->capture_hooks, in_volumes)
        if (hooks->exec != NULL && string_equal(hooks->running->namespace_name, namespace_name))
            return true;
    return false;
}

void capture_hooks_hurry(struct capture_hooks *hooks)
{
    if (hooks != NULL && hooks->exec != NULL &&
        uv_timer_get_due_in(&hooks->timer) > HURRIED_TIMEOUT_MS)
        uv_timer_start(&hooks->timer, on_timeout, HURRIED_TIMEOUT_MS, 0);
}

/* ---- Post hooks that the previous agent did not finish */

struct resumption {
    size_t pending_count;
    void (*done)(void *user);
    void *user;
};

static void count_down(struct resumption *resumption)
{
    if (--resumption->pending_count > 0)
        return;
    resumption->done(resumption->user);
    mem_free(resumption);
}

static void on_resumed(void *context)
{
    struct capture_hooks *hooks = context;
    struct resumption *resumption = hooks->resumption;
    if (hooks->invalid.code != ERROR_NONE)
        agent_warn("%s", hooks->invalid.message);
    capture_hooks_free(hooks);
    count_down(resumption);
}

void capture_hooks_resume(struct agent *agent, void (*done)(void *user), void *user)
{
    struct resumption *resumption = MEM_NEW(struct resumption);
    *resumption = (struct resumption){.pending_count = 1, .done = done, .user = user};
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime) {
        char path[PATH_MAX];
        if (access(marker_of(agent, pod->id, path), F_OK) < 0)
            continue;
        struct capture_hooks *hooks = create(agent);
        add_pod(hooks, pod);
        hooks->reached_count = 1;
        hooks->resumption = resumption;
        resumption->pending_count++;
        capture_hooks_run_post(hooks, &hooks->invalid, on_resumed, hooks);
    }
    count_down(resumption);
}
