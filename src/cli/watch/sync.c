#include "src/cli/watch/sync.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/compose_settings.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/user.h"
#include "os/file.h"
#include "src/cli/objects/convert.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/own_pod.h"
#include "src/cli/pods/session.h"
#include "src/cli/project/binds/local_files.h"
#include "tar/update.h"

#define VOLUME_CURSOR      "volume"
#define COURIER_LIFETIME_S 600 /* Bounds a pod that an interrupted client leaves. */
#define COURIER_START_MS   30000

/* ---- The archive */

struct sync_entry {
    struct buf local, remote;
    struct stat status;
    bool exists;
    uint32_t flags;
};

static void read_sync_entry(const struct watch_rule *rule, const char *path,
                            struct sync_entry *entry)
{
    const char *root = rule->tree.root, *slash = path[0] != '\0' ? "/" : "";
    buf_clear(&entry->local);
    buf_clear(&entry->remote);
    buf_printf(&entry->local, "%s%s%s", root, slash, path);
    buf_printf(&entry->remote, "%s%s%s", rule->target, slash, path);
    entry->exists = fstatat(AT_FDCWD, buf_text(&entry->local), &entry->status,
                            path[0] != '\0' ? AT_SYMLINK_NOFOLLOW : 0) == 0;
    if (entry->exists && !S_ISDIR(entry->status.st_mode) &&
        buf_text(&entry->remote)[entry->remote.size_bytes - 1] == '/')
        buf_append_text(&entry->remote, strrchr(root, '/') + 1);
    /* The receiver marks each file that a sync writes. With TAR_UPDATE_ONLY_OWN, it replaces or
     * deletes only marked files, which protects those that the service has created. Files that came
     * with the image have no mark, so the flag is not set for them. Outside a volume, it is set
     * only for deletions: an unmarked file there may be a product of the build, which Compose would
     * replace. */
    const bool is_in_image = json_object_get(rule->in_image, path) != NULL;
    entry->flags = !is_in_image && (rule->is_durable || !entry->exists) ? TAR_UPDATE_ONLY_OWN : 0;
}

static int write_deletion(struct tar_writer *writer, const struct sync_entry *entry,
                          struct error *error)
{
    const char *remote = buf_text(&entry->remote), *name = strrchr(remote, '/') + 1;
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%.*s" TAR_UPDATE_DELETED_PREFIX "%s", (int)(name - remote), remote, name);
    const struct tar_member member = {
        .type = TAR_FILE, .path = buf_text(&path), .mode = entry->flags};
    return tar_writer_begin(writer, &member, error);
}

static int write_present(struct cli *cli, struct tar_writer *writer, struct sync_entry *entry,
                         struct error *error)
{
    char link[PATH_MAX + 1] = "";
    const char *local = buf_text(&entry->local);
    struct tar_member member = {.type = TAR_DIRECTORY,
                                .path = buf_text(&entry->remote),
                                .mode = (entry->status.st_mode & 0777) | entry->flags};
    if (S_ISLNK(entry->status.st_mode) && readlink(local, link, PATH_MAX) > 0) {
        member.type = TAR_LINK;
        member.link = link;
    }
    if (member.link != NULL || S_ISDIR(entry->status.st_mode))
        return tar_writer_begin(writer, &member, error);
    fd_auto_t fd = open(local, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) {
        struct error failure = ERROR_INIT;
        error_set_errno(&failure, errno, "cannot read %s", local);
        output_warning(cli, failure.message);
    }
    if (fstat(fd, &entry->status) < 0 || !S_ISREG(entry->status.st_mode))
        return 0;
    member.type = TAR_FILE;
    member.size_bytes = (uint64_t)entry->status.st_size;
    return tar_writer_begin(writer, &member, error) < 0 ? -1 : tar_writer_copy(writer, fd, error);
}

/* Deletions come first, and backward, so that a directory is empty when it is its turn. */
static int write_update(struct cli *cli, const struct watch_rule *rule, const json_t *paths, int fd,
                        struct error *error)
{
    struct tar_writer *writer = tar_writer_new(tar_sink_fd, &fd);
    struct sync_entry entry = {.local = BUF_INIT, .remote = BUF_INIT};
    int result = 0;
    for (size_t i = json_array_size(paths); i-- > 0 && result == 0;) {
        const char *path = json_text(json_array_get(paths, i));
        read_sync_entry(rule, path, &entry);
        if (json_object_get(rule->tree.entries, path) == NULL && path[0] != '\0')
            result = write_deletion(writer, &entry, error);
    }
    for (size_t i = 0; i < json_array_size(paths) && result == 0; i++) {
        const char *path = json_text(json_array_get(paths, i));
        read_sync_entry(rule, path, &entry);
        if (entry.exists && json_object_get(rule->tree.entries, path) != NULL)
            result = write_present(cli, writer, &entry, error);
    }
    if (result == 0)
        result = tar_writer_finish(writer, error);
    tar_writer_free(writer);
    buf_fini(&entry.local);
    buf_fini(&entry.remote);
    return result;
}

/* ---- Sending */

static int run_rule_command(const struct project *project, const struct watch_rule *rule,
                            const char *pod, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    int code = 0;
    session_path(project->namespace_name, pod, "exec", false, false, NULL, &path);
    JSON_ARRAY_FOREACH (word, rule->command)
        percent_append(&path, "&command=", json_text(word));
    if (session_run(project->cli, project->client, buf_text(&path), false, false, &code, error) < 0)
        return -1;
    if (code != 0)
        fprintf(project->cli->io.err, "Warning: service %s: the command exited with %d\n",
                rule->service->name, code);
    return 0;
}

static void report_sent(struct cli *cli, const struct watch_rule *rule, const json_t *paths,
                        const char *pod)
{
    const char *first = json_text(json_array_get(paths, 0));
    buf_auto_t name = BUF_INIT;
    output_plain(&name, first[0] != '\0' ? first : strrchr(rule->tree.root, '/') + 1);
    if (json_array_size(paths) > 1)
        buf_printf(&name, " and %zu more", json_array_size(paths) - 1);
    fprintf(cli->io.err, "Synced %s to %s\n", buf_text(&name),
            rule->is_durable ? rule->service->name : pod);
}

/* The node prints the files that it has left out. Sending those again would not help. */
static int send_changes(const struct project *project, const struct watch_rule *rule,
                        const char *pod, json_int_t version, struct error *error)
{
    json_auto_t *paths = watch_tree_changes(&rule->tree, version);
    buf_auto_t path = BUF_INIT;
    int code = 0;
    FILE *archive = tmpfile();
    if (archive == NULL)
        return error_set_errno(error, errno, "cannot create a temporary file");
    session_path(project->namespace_name, pod, "exec", true, false, NULL, &path);
    buf_append_text(&path, "&copy=update&path=.");
    int result = write_update(project->cli, rule, paths, fileno(archive), error);
    (void)lseek(fileno(archive), 0, SEEK_SET);
    if (result == 0)
        result = session_copy(project->cli, project->client, buf_text(&path), archive, NULL, &code,
                              error);
    (void)fclose(archive);
    if (result == 0 && code != 0 && code != TAR_UPDATE_INCOMPLETE)
        return error_set(error, ERROR_UNAVAILABLE, "pod %s did not take the files", pod);
    if (result == 0 && code == 0)
        report_sent(project->cli, rule, paths, pod);
    return result;
}

/* ---- A service that cannot start */

/* Returns a new pod that has the volumes and the user of a service's `pod` or pod template, but
 * runs nothing. */
static json_t *courier_of(const struct compose_service *service, const json_t *pod)
{
    static const char *const dropped[] = {"args",         "ports",        "readinessProbe",
                                          "startupProbe", "lifecycle",    "resources",
                                          "env",          "livenessProbe"};
    json_t *spec = json_deep_copy(compose_pod_spec(service->workload));
    json_t *container = json_deep_copy(json_array_get(field_at(pod, "spec.containers"), 0));
    for (size_t i = 0; i < ARRAY_LENGTH(dropped); i++)
        json_object_del(container, dropped[i]);
    json_object_set_new(container, "command",
                        json_pack("[s, o]", "sleep", json_sprintf("%d", COURIER_LIFETIME_S)));
    json_object_del(spec, "affinity");
    json_object_del(spec, "topologySpreadConstraints");
    json_object_update_new(spec,
                           json_pack("{s:[o], s:O, s:s, s:i}", "containers", container, "volumes",
                                     field_at(pod, "spec.volumes"), "restartPolicy", "Never",
                                     "terminationGracePeriodSeconds", 0));
    const char *user = project_annotation(pod, MODEL_ANNOTATION_USER);
    return json_pack(
        "{s:s, s:s, s:{s:o, s:{s:s, s:s}, s:{s:s*}}, s:o}", "apiVersion", "v1", "kind", "Pod",
        "metadata", "generateName", json_sprintf("%.45s-sync-", project_name(service->workload)),
        "labels", COMPOSE_LABEL_PROJECT, service->project->label, MODEL_LABEL_COMPOSE_ONE_OFF,
        "true", "annotations", MODEL_ANNOTATION_USER, user[0] != '\0' ? user : NULL, "spec", spec);
}

/* The file that makes a service crash is in its volume, where the fix must go although no container
 * runs. A new pod then takes the place of the one that waits for its next attempt. */
static int send_by_courier(const struct project *project, const struct watch_rule *rule,
                           const json_t *crashed, json_int_t version, struct error *error)
{
    struct own_pod pod = {
        .cli = project->cli, .client = project->client, .namespace_name = project->namespace_name};
    if (own_pod_create(&pod, courier_of(rule->service, crashed), error) < 0)
        return -1;
    int result = own_pod_await_start(&pod, COURIER_START_MS, error);
    if (result == 0)
        result = send_changes(project, rule, buf_text(&pod.name), version, error);
    (void)own_pod_delete(&pod, &ERROR_INIT);
    buf_clear(&pod.name);
    buf_append_text(&pod.name, project_name(crashed));
    if (result == 0)
        result = own_pod_delete(&pod, error);
    buf_fini(&pod.name);
    return result;
}

/* ---- The end */

/* The node updates the volumes before it starts the container, whether or not that can run. */
static int start_and_delete_courier(const struct project *project,
                                    const struct compose_service *service, const json_t *workload,
                                    struct error *error)
{
    struct own_pod pod = {
        .cli = project->cli, .client = project->client, .namespace_name = project->namespace_name};
    const json_t *template = compose_pod_template(workload);
    json_t *courier = courier_of(service, template);
    json_t *annotations = field_at(courier, "metadata.annotations");
    static const char *const copied[] = {MODEL_ANNOTATION_COPY_FILES,
                                         MODEL_ANNOTATION_COPY_TARGETS};
    for (size_t i = 0; i < ARRAY_LENGTH(copied); i++)
        json_object_set(annotations, copied[i],
                        json_object_get(field_at(template, "metadata.annotations"), copied[i]));
    if (own_pod_create(&pod, courier, error) < 0)
        return -1;
    const int result = own_pod_await_start(&pod, COURIER_START_MS, error);
    (void)own_pod_delete(&pod, &ERROR_INIT);
    buf_fini(&pod.name);
    return result;
}

int watch_sync_record(const struct up *up, const struct compose_service *service,
                      struct error *error)
{
    struct project project = up->project;
    json_auto_t *workloads = NULL, *updated = NULL;
    if (project_list_workloads(&project, &workloads, error) < 0)
        return -1;
    json_t *live = project_find(workloads, service->workload);
    if (live == NULL)
        return 0;
    if (up_note_other_files(&project, live, error) < 0)
        return -1;
    project.compose = convert_load_project(project.cli, up->arguments);
    const int result = project.compose != NULL
                           ? local_files_upload(&project, up->arguments, live, &updated, error)
                           : error_set(error, ERROR_INVALID, "the Compose file has errors");
    compose_project_free(project.compose);
    return result < 0 ? -1 : start_and_delete_courier(&up->project, service, updated, error);
}

/* ---- Destinations */

static const json_t *container_status(const json_t *pod)
{
    return json_array_get(field_at(pod, "status.containerStatuses"), 0);
}

json_t *watch_container_id(const json_t *pod)
{
    return json_sprintf("%s/%lld", field_text(pod, "metadata.uid"),
                        (long long)field_number(container_status(pod), "restartCount", 0));
}

static bool is_destination(const struct project *project, const struct watch_rule *rule,
                           const json_t *pod)
{
    return project_is_service_pod(project, pod, compose_base_name(rule->service->workload)) &&
           field_at(pod, "metadata.deletionTimestamp") == NULL;
}

/* Tries once for each version, because each attempt costs a pod. */
static int update_volume_of(const struct project *project, struct watch_rule *rule,
                            const json_t *crashed, struct error *error)
{
    const json_int_t version = json_integer_value(json_object_get(rule->cursors, VOLUME_CURSOR));
    if (version == rule->tree.version || rule->attempted == rule->tree.version)
        return WATCH_SYNC_PENDING;
    rule->attempted = rule->tree.version;
    if (send_by_courier(project, rule, crashed, version, error) < 0)
        return -1;
    json_object_set_new(rule->cursors, VOLUME_CURSOR, json_integer(rule->tree.version));
    return WATCH_SYNC_DONE;
}

static int update_container(const struct project *project, const struct watch_rule *rule,
                            const json_t *pod, json_t *cursors, struct error *error)
{
    json_auto_t *id = rule->is_durable ? json_string(VOLUME_CURSOR) : watch_container_id(pod);
    const json_int_t version = json_integer_value(json_object_get(cursors, json_text(id)));
    if (version == rule->tree.version)
        return 0;
    if (send_changes(project, rule, project_name(pod), version, error) < 0)
        return -1;
    json_object_set_new(cursors, json_text(id), json_integer(rule->tree.version));
    return rule->action == WATCH_EXEC ? run_rule_command(project, rule, project_name(pod), error)
                                      : 0;
}

int watch_sync(const struct project *project, struct watch_rule *rule, const json_t *pods,
               struct error *error)
{
    const json_t *crashed = NULL;
    json_auto_t *cursors =
        json_pack("{s:O*}", VOLUME_CURSOR, json_object_get(rule->cursors, VOLUME_CURSOR));
    size_t running_count = 0;
    int result = 0;
    JSON_ARRAY_FOREACH (pod, pods) {
        if (!is_destination(project, rule, pod))
            continue;
        json_auto_t *id = watch_container_id(pod);
        json_object_set(cursors, json_text(id), json_object_get(rule->cursors, json_text(id)));
        if (field_at(container_status(pod), "state.running") != NULL) {
            running_count++;
            result |= update_container(project, rule, pod, cursors, error);
        } else if (field_at(container_status(pod), "state.terminated") != NULL ||
                   field_at(container_status(pod), "lastState.terminated") != NULL) {
            crashed = pod;
        }
    }
    json_decref(rule->cursors);
    rule->cursors = json_incref(cursors);
    if (running_count > 0)
        return result < 0 ? -1 : WATCH_SYNC_DONE;
    if (crashed == NULL || !project_kind(rule->service->workload)->has_rollouts)
        return WATCH_SYNC_PENDING;
    return rule->is_durable ? update_volume_of(project, rule, crashed, error) : WATCH_SYNC_CRASHED;
}
