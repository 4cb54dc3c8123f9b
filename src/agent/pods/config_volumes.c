/* Writes a pod's ConfigMap, Secret and projected volumes, and rewrites them when their objects
 * change. Large volumes are written in a job, and updates have a time budget, so that neither
 * blocks the event loop. */
#include "src/agent/pods/config_volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "api/token.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "model/kind.h"
#include "model/pod/config_refs.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/pods/pod_images.h"
#include "src/agent/pods/pods_internal.h"
#include "src/agent/pods/secret_dir.h"
#include "src/agent/pods/service_account.h"
#include "src/agent/podspec/config_files.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/crash_quarantine.h"

/* Time budget for updates in one loop iteration. */
#define REFRESH_MS_MAX   3
#define REFRESH_PAUSE_MS 20
/* Delay before updating files, so that a burst of changes needs only one pass. */
#define REFRESH_DELAY_MS 200
/* Per-pod limits, because objects are parsed and tokens are signed on the event loop. */
#define OBJECTS_BYTES_MAX ((size_t)8 << 20)
#define TOKENS_MAX        16

/* ---- Reading objects */

static void note_input(struct agent_pod *pod, enum model_kind kind, const char *namespace_name,
                       const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (model_key_set(&key, kind, namespace_name, name))
        json_object_set_new(pod->inputs, model_key_format(&key, text), json_true());
}

void configs_note_inputs(struct agent_pod *pod, const struct model_pod *spec)
{
    json_auto_t *names = model_config_names(spec);
    struct model_key key;
    if (pod->inputs == NULL)
        pod->inputs = json_object();
    note_input(pod, MODEL_KIND_SERVICEACCOUNT, spec->namespace_name,
               spec->fields.service_account_name);
    note_input(pod, MODEL_KIND_NAMESPACE, "", spec->namespace_name);
    note_input(pod, MODEL_KIND_NAMESPACE, "", ISSUER_NAMESPACE);
    JSON_OBJECT_FOREACH (name, none, names)
        if (model_config_object(spec, name, &key))
            note_input(pod, key.kind, key.namespace_name, key.name);
}

/* Adds one ConfigMap or Secret to `configs`, if it exists, and its size to `*size_bytes`. */
static int read_object(struct agent *agent, const struct model_pod *spec, const char *name,
                       json_t *configs, size_t *size_bytes, struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct error unreadable = ERROR_INIT;
    if (!model_config_object(spec, name, &key))
        return 0;
    const struct store_object *object = core_get(agent->core, model_key_format(&key, text));
    if (object == NULL && !core_is_quarantined(agent->core, text) &&
        !core_awaits_lost_objects(agent->core))
        return 0;
    *size_bytes += object != NULL ? object->body.size_bytes : 0;
    if (*size_bytes > OBJECTS_BYTES_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the ConfigMaps and Secrets of a pod are limited to %zu MiB in total; put "
                         "large files in an image or a persistent volume",
                         OBJECTS_BYTES_MAX >> 20);
    json_auto_t *json = configs_object(agent, text, &unreadable);
    if (json != NULL)
        model_config_put(configs, name, json);
    else
        model_config_put_broken(configs, name, unreadable.message);
    return 0;
}

int configs_read(struct agent *agent, struct podspec *podspec, const struct podspec_place *place,
                 struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    json_auto_t *names = model_config_names(spec);
    size_t size_bytes = 0, tokens_count = 0;
    int result = 0;
    podspec->configs = json_object();
    JSON_OBJECT_FOREACH (name, none, names) {
        tokens_count += string_has_prefix(name, MODEL_CONFIG_TOKENS);
        if (tokens_count > TOKENS_MAX)
            result =
                error_set(error, ERROR_LIMIT,
                          "a pod is limited to %d different service account tokens", TOKENS_MAX);
        else if (!service_account_read(agent, spec, place, name, podspec->configs))
            result = read_object(agent, spec, name, podspec->configs, &size_bytes, error);
        if (result < 0)
            break;
    }
    return result;
}

/* ---- Volume directories */

static uint64_t tenant_of_pod_key(const char *key)
{
    return share_tenant((struct bytes){(const uint8_t *)key, strcspn(key, "/")});
}

static struct share_usage secret_share_of(struct agent *agent, const struct agent_pod *pod)
{
    struct share_usage share = {0};
    struct agent_pod *other = NULL;
    while ((other = pods_next(agent, other)) != NULL) {
        share.all += other->secret_bytes;
        if (other->secret_tenant == pod->secret_tenant)
            share.own += other->secret_bytes;
    }
    return share;
}

/* Measures the files, because those of a deleted Secret stay, and so do those of an earlier run. */
static void note_secret_usage(const struct agent *agent, struct agent_pod *pod)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod->uid, id);
    pod->secret_bytes = secret_dir_usage(agent->options->run_dir, id);
}

static int write_volume(const struct agent *agent, int pod_fd, const struct podspec *podspec,
                        const struct model_volume *volume, struct share_usage *share,
                        struct error *error)
{
    struct error missing = ERROR_INIT;
    int secrets_fd = -1, secret_fd = -1, fd = -1, result = -1;
    if (volume->secret) {
        secrets_fd = secret_dir_open(agent->options->run_dir, error);
        secret_fd =
            secrets_fd < 0 ? -1 : config_files_open_directory(secrets_fd, podspec->id, error);
    }
    int parent_fd = volume->secret ? secret_fd : pod_fd;
    bool complete = model_config_check_volume(volume, podspec->configs, &missing) == 0;
    /* Files stay unchanged when their object is deleted, as in Kubernetes. */
    if (parent_fd >= 0 && !complete && faccessat(parent_fd, volume->name, F_OK, 0) == 0)
        result = 0;
    else if (parent_fd >= 0 &&
             (!volume->secret || secret_dir_reserve(secret_fd, volume, &podspec->spec,
                                                    &podspec->facts, share, error) == 0))
        fd = config_files_open_directory(parent_fd, volume->name, error);
    if (fd >= 0) {
        /* Shift owner IDs only for Secrets. Volumes on disk use an ID-mapped mount instead, which
         * tmpfs supports only since Linux 6.3. */
        result = config_files_update(fd, volume, &podspec->spec, &podspec->facts,
                                     volume->secret ? podspec->users_base : 0, error);
        close(fd);
    }
    fd_close(secret_fd);
    fd_close(secrets_fd);
    return result < 0 ? error_prefix(error, "volume %s", volume->name) : 0;
}

/* Writes each of the pod's volumes that consist of generated files, and reports the first error. It
 * continues after a failure, so that one volume cannot keep the others outdated, in particular the
 * one with the service account token. */
static int write_volumes(const struct agent *agent, int pod_fd, const struct podspec *podspec,
                         struct share_usage share, struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    int result = 0;
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_FILES &&
            write_volume(agent, pod_fd, podspec, &spec->volumes[i], &share,
                         result == 0 ? error : &ERROR_INIT) < 0)
            result = -1;
    return result;
}

/* ---- Writing many files in a job, one pod at a time */

struct writing {
    struct agent *agent;
    uint8_t pod_uid[16];
    int pod_fd;
    struct podspec *podspec; /* Owned. */
    struct share_usage share;
    struct error error;
};

static void run_writing(void *context)
{
    struct writing *writing = context;
    (void)write_volumes(writing->agent, writing->pod_fd, writing->podspec, writing->share,
                        &writing->error);
}

static void on_written(void *context)
{
    struct writing *writing = context;
    struct agent *agent = writing->agent;
    struct agent_pod *pod = agent_pod_find(agent, writing->pod_uid);
    agent->pods->configs_job = NULL;
    if (pod != NULL) {
        note_secret_usage(agent, pod);
        pod->configs_failed = writing->error.code != ERROR_NONE;
    }
    if (writing->error.code != ERROR_NONE)
        agent_warn("pod %s: %s", writing->podspec->id, writing->error.message);
    if (pod == NULL && !agent->closing) {
        configs_remove(agent, writing->pod_uid);
    } else if (pod != NULL && pod->state == AGENT_POD_WAITING) {
        mem_free(pod->files_result);
        pod->files_result = mem_dup(&writing->error, sizeof(writing->error));
        pod->retry_boot_ms = 0;
    }
    close(writing->pod_fd);
    podspec_free(writing->podspec);
    mem_free(writing);
    if (!agent->closing)
        agent_due(agent, WORK_WAITING_PODS);
}

static bool is_being_written(const struct agent *agent, const uint8_t pod_uid[static 16])
{
    return agent->pods->configs_job != NULL &&
           memcmp(agent->pods->configs_job->pod_uid, pod_uid, 16) == 0;
}

/* Starts the job unless one is running. The job takes `*podspec` and sets it to NULL. */
static void begin_writing(struct agent *agent, const struct agent_pod *pod, int pod_fd,
                          struct podspec **podspec)
{
    int fd = agent->pods->configs_job == NULL ? fcntl(pod_fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (fd < 0)
        return;
    struct writing *writing = MEM_NEW(struct writing);
    *writing = (struct writing){
        .agent = agent, .pod_fd = fd, .podspec = *podspec, .share = secret_share_of(agent, pod)};
    ARRAY_COPY(writing->pod_uid, pod->uid);
    if (jobs_start(agent->jobs, run_writing, on_written, writing)) {
        agent->pods->configs_job = writing;
        *podspec = NULL;
        return;
    }
    close(fd);
    mem_free(writing);
}

/* Writes the pod's files immediately if there are few. Otherwise starts a background job and fails
 * with ERROR_UNAVAILABLE. */
static int write_files(struct agent *agent, const struct agent_pod *pod, int pod_fd,
                       struct podspec **podspec, struct error *error)
{
    bool is_large = false;
    if (config_files_check(&(*podspec)->spec, &(*podspec)->facts, &is_large, error) < 0)
        return -1;
    if (!is_large && !is_being_written(agent, pod->uid))
        return write_volumes(agent, pod_fd, *podspec, secret_share_of(agent, pod), error);
    begin_writing(agent, pod, pod_fd, podspec);
    return error_set(error, ERROR_UNAVAILABLE, "the pod's volume files are still being written");
}

/* ---- The pods */

static bool has_files(const struct model_pod *spec)
{
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_FILES)
            return true;
    return false;
}

static int write_description(int pod_fd, const struct agent_pod *pod, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s\n", pod->key);
    buf_append(&text, pod->body.data, pod->body.size_bytes);
    return config_files_write(pod_fd, CONFIGS_DESCRIPTION, 0600, bytes_of_buf(&text), error);
}

static int take_result(struct agent_pod *pod, struct error *error)
{
    bool failed = pod->files_result->code != ERROR_NONE;
    if (failed)
        *error = *pod->files_result;
    mem_free(pod->files_result);
    pod->files_result = NULL;
    return failed ? -1 : 0;
}

int configs_write(struct agent *agent, struct agent_pod *pod, struct podspec **podspec,
                  struct error *error)
{
    if (!has_files(&(*podspec)->spec))
        return 0;
    if (pod->files_result != NULL)
        return take_result(pod, error);
    fd_auto_t configs_fd = configs_open_directory(agent, error);
    fd_auto_t pod_fd =
        configs_fd < 0 ? -1 : config_files_open_directory(configs_fd, (*podspec)->id, error);
    if (pod_fd < 0 || write_description(pod_fd, pod, error) < 0)
        return -1;
    pod->secret_tenant = tenant_of_pod_key(pod->key);
    const int result = write_files(agent, pod, pod_fd, podspec, error);
    note_secret_usage(agent, pod);
    return result;
}

void configs_remove(struct agent *agent, const uint8_t pod_uid[static 16])
{
    struct error error = ERROR_INIT;
    char id[RUNTIME_POD_ID_CHARS + 1];
    if (is_being_written(agent, pod_uid))
        return; /* `on_written` will remove the files when the job finishes. */
    int fd = configs_open_directory(agent, &error);
    int run_fd = open(agent->options->run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int secrets_fd = openat(run_fd, SECRET_DIR_NAME, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    pod_id_format(pod_uid, id);
    if (fd >= 0 && (agent->runtime == NULL || !runtime_discard(agent->runtime, fd, id)))
        (void)dirtree_remove(fd, id);
    if (secrets_fd >= 0)
        (void)dirtree_remove(secrets_fd, id);
    const int fds[] = {fd, run_fd, secrets_fd};
    for (size_t i = 0; i < ARRAY_LENGTH(fds); i++)
        fd_close(fds[i]);
}

/* ---- Changes */

static int update_pod(struct agent *agent, int pod_fd, struct agent_pod *pod, struct buf *text,
                      struct error *error)
{
    char *line_end = strchr((char *)text->data, '\n');
    size_t key_bytes = (size_t)(line_end - (char *)text->data);
    *line_end = '\0';
    pod->secret_tenant = tenant_of_pod_key((const char *)text->data);
    struct podspec *podspec = podspec_new(
        (struct bytes){text->data + key_bytes + 1, text->size_bytes - key_bytes - 1}, error);
    if (podspec == NULL)
        return -1;
    struct podspec_place place;
    char host_ip[ADDRESS_TEXT_BYTES_MAX];
    podspec_place_here(agent, pod->uid, (const char *)text->data, host_ip, &place);
    pod_object_read(agent, &place, podspec);
    service_account_add(agent, podspec);
    configs_note_inputs(pod, &podspec->spec);
    int result = configs_read(agent, podspec, &place, error);
    if (result == 0)
        result = podspec_choose_users(agent, podspec, &place, error);
    podspec_set_facts(podspec, &place);
    if (result == 0)
        result = write_files(agent, pod, pod_fd, &podspec, error);
    if (podspec == NULL)
        return 0; /* A background job now owns the podspec. */
    podspec_free(podspec);
    return result;
}

void configs_resize(struct agent *agent, const uint8_t pod_uid[static 16],
                    const struct model_sizes *sizes)
{
    buf_auto_t text = BUF_INIT, resized = BUF_INIT;
    struct error error = ERROR_INIT;
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod_uid, id);
    fd_auto_t configs_fd = configs_open_directory(agent, &error);
    fd_auto_t pod_fd = openat(configs_fd, id, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (pod_fd < 0 || !configs_read_description(pod_fd, &text))
        return;
    const char *body = strchr(buf_text(&text), '\n') + 1;
    buf_append(&resized, text.data, (size_t)(body - buf_text(&text)));
    model_sizes_write(bytes_of_string(body), sizes, &resized);
    if (config_files_write(pod_fd, CONFIGS_DESCRIPTION, 0600, bytes_of_buf(&resized), &error) < 0)
        agent_warn("pod %s: cannot update the downward API files: %s", id, error.message);
    struct agent_pod *pod = agent_pod_find(agent, pod_uid);
    if (pod != NULL)
        configs_refresh_pod(agent, pod);
}

static void refresh_pod(struct agent *agent, int configs_fd, struct agent_pod *pod)
{
    buf_auto_t text = BUF_INIT;
    struct error error = ERROR_INIT;
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod->uid, id);
    int pod_fd = openat(configs_fd, id, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    pod->configs_failed = pod_fd < 0 && errno != ENOENT;
    if (pod_fd < 0)
        return;
    const bool is_read = configs_read_description(pod_fd, &text);
    pod->configs_failed = is_read ? update_pod(agent, pod_fd, pod, &text, &error) < 0
                                  : faccessat(pod_fd, CONFIGS_DESCRIPTION, F_OK, 0) == 0;
    if (is_read && pod->configs_failed)
        agent_warn("pod %s: cannot update ConfigMap and Secret files: %s", id, error.message);
    note_secret_usage(agent, pod);
    close(pod_fd);
}

/* Updates the config files of pods within the time budget. Returns true if work remains. */
static bool refresh_some(struct agent *agent)
{
    struct error error = ERROR_INIT;
    struct agent_pod *pod = NULL;
    boot_ms_t began_boot_ms = agent_now().boot_ms;
    fd_auto_t fd = configs_open_directory(agent, &error);
    while ((pod = pods_next(agent, pod)) != NULL) {
        if (!pod->configs_stale)
            continue;
        if (fd < 0 || agent->pods->configs_job != NULL ||
            agent_now().boot_ms - began_boot_ms >= REFRESH_MS_MAX)
            break;
        pod->configs_stale = false;
        pod->configs_failed = !quarantine_enter_pod(agent, pod->uid);
        if (!pod->configs_failed)
            refresh_pod(agent, fd, pod);
        core_leave(agent->core);
    }
    return pod != NULL;
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct agent_pod *pod = NULL;
    /* A pass is not restarted, or constant changes would keep it from reaching the last pods. */
    if (agent->pods->configs_changed && !agent->pods->is_refreshing_configs) {
        agent->pods->configs_changed = false;
        while ((pod = pods_next(agent, pod)) != NULL) {
            pod->configs_stale = pod->configs_changed;
            pod->configs_changed = false;
            if (pod->configs_stale && pod->state == AGENT_POD_WAITING)
                agent_due(agent, WORK_WAITING_PODS);
        }
    }
    uint64_t began_us = iterations_cpu_us();
    agent->pods->is_refreshing_configs = refresh_some(agent);
    /* Pause for at least as long as the refresh took, so that it uses at most half of the event
     * loop's time. */
    uint64_t pause_ms = REFRESH_PAUSE_MS + (iterations_cpu_us() - began_us) / 1000;
    uv_update_time(agent->loop);
    if (agent->pods->is_refreshing_configs || agent->pods->configs_changed)
        uv_timer_start(timer, on_timer, pause_ms, 0);
}

void configs_refresh_pod(struct agent *agent, struct agent_pod *pod)
{
    if (!agent->pods->configs_changed)
        uv_timer_start(&agent->pods->configs_timer, on_timer, REFRESH_DELAY_MS, 0);
    agent->pods->configs_changed = pod->configs_changed = true;
}

/* Pulls, downloads and CSI drivers also read Secrets, but only before the pod starts. */
static bool may_wait_for(const struct agent_pod *pod, const char *key)
{
    static const char prefix[] = "secrets/";
    return pod->state == AGENT_POD_WAITING && pod->key != NULL && string_has_prefix(key, prefix) &&
           strncmp(pod->key, key + strlen(prefix), strcspn(pod->key, "/") + 1) == 0;
}

void configs_object_changed(struct agent *agent, const char *key)
{
    for (struct agent_pod *pod = NULL; (pod = pods_next(agent, pod)) != NULL;)
        if (json_object_get(pod->inputs, key) != NULL || pod->configs_failed ||
            may_wait_for(pod, key))
            configs_refresh_pod(agent, pod);
}

static void on_renewal(uv_timer_t *timer)
{
    configs_refresh(timer->data);
}

void configs_refresh(struct agent *agent)
{
    for (struct agent_pod *pod = NULL; (pod = pods_next(agent, pod)) != NULL;)
        configs_refresh_pod(agent, pod);
    uv_timer_start(&agent->pods->renewal_timer, on_renewal, SERVICE_ACCOUNT_RENEW_MS, 0);
}
