#include "src/cli/watch/develop_watch.h"

#include <string.h>
#include <unistd.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/output/output.h"
#include "tar/update.h"

#define PATTERNS_BYTES_MAX ((size_t)1 << 20)

/* Compose's list of the temporary files of editors, and the names that nodes use. */
static const char always_ignored[] =
    "**/.git\n**/.idea\n**/*___jb_old___\n**/*___jb_tmp___\n**/.#*\n**/*~\n**/.*.swp\n**/.*.swx\n"
    "**/4913\n**/*.kate-swp\n**/.DS_Store\n**/.shoal-files\n**/" TAR_UPDATE_DELETED_PREFIX "*\n";

struct rules_reader {
    struct watch_rules *rules;
    const struct up *up;
    const struct compose_service *service;
};

static void warn_about(const struct rules_reader *reader, const char *path, const char *text)
{
    struct cli *cli = reader->up->project.cli;
    output_warning(cli, cli_keep(cli, "service %s: %s %s", reader->service->name, path, text));
}

/* ---- Paths */

static const char *clean_absolute(const struct rules_reader *reader, const char *path)
{
    char *clean = arena_alloc(&reader->rules->arena, strlen(path) + 2, 1);
    clean[0] = '/';
    (void)dockerfile_clean_path(path, strlen(path), clean + 1);
    return clean;
}

/* Returns `path` relative to `directory`, or NULL if it is outside. Both are clean. */
static const char *path_below(const char *path, const char *directory)
{
    const size_t length = string_equal(directory, "/") ? 0 : strlen(directory);
    if (strncmp(path, directory, length) != 0 || (path[length] != '/' && path[length] != '\0'))
        return NULL;
    return path + length + (path[length] == '/');
}

static const json_t *service_mounts(const struct rules_reader *reader)
{
    const json_t *pod = compose_pod_spec(reader->service->workload);
    return field_at(json_array_get(field_at(pod, "containers"), 0), "volumeMounts");
}

/* Returns the volume that holds a path of the container, or NULL. */
static const json_t *volume_at(const struct rules_reader *reader, const char *target,
                               bool *ret_is_writable)
{
    const json_t *found = NULL;
    size_t shortest = SIZE_MAX;
    JSON_ARRAY_FOREACH (mount, service_mounts(reader)) {
        const char *rest =
            path_below(target, clean_absolute(reader, field_text(mount, "mountPath")));
        if (rest != NULL && strlen(rest) < shortest) {
            found = mount;
            shortest = strlen(rest);
        }
    }
    *ret_is_writable = !field_true(found, "readOnly");
    return field_find(field_at(compose_pod_spec(reader->service->workload), "volumes"), "name",
                      field_text(found, "name"));
}

/* ---- Patterns */

static bool is_ignored_by(const struct dockerfile_ignore *ignore, const char *path,
                          bool is_directory)
{
    return dockerfile_ignores(ignore, path) &&
           !(is_directory && dockerfile_may_except_below(ignore, path));
}

static bool rule_excludes(void *user, const char *path, bool is_directory)
{
    const struct watch_rule *rule = user;
    buf_auto_t in_context = BUF_INIT;
    if (rule->build_prefix != NULL)
        buf_printf(&in_context, "%s%s", rule->build_prefix, path);
    return is_ignored_by(&rule->ignore, path, is_directory) ||
           is_ignored_by(&rule->build_ignore, buf_text(&in_context), is_directory) ||
           (!is_directory && rule->include.count > 0 && !dockerfile_ignores(&rule->include, path));
}

static bool parse_patterns(const struct rules_reader *reader, const struct buf *text,
                           struct dockerfile_ignore *ret_patterns)
{
    return dockerfile_ignore_parse(buf_text(text), text->size_bytes, &reader->rules->arena,
                                   ret_patterns, &ERROR_INIT) == 0;
}

/* As in Compose, what the build ignores is not watched. */
static bool read_build_ignore(const struct rules_reader *reader, struct watch_rule *rule)
{
    const struct compose_build *build = reader->service->build;
    const char *rest =
        build != NULL ? path_below(rule->tree.root, clean_absolute(reader, build->context)) : NULL;
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    if (rest == NULL)
        return true;
    rule->build_prefix =
        cli_keep(reader->up->project.cli, "%s%s", rest, rest[0] != '\0' ? "/" : "");
    buf_printf(&path, "%s.dockerignore", build->dockerfile != NULL ? build->dockerfile : "/");
    if (build->dockerfile == NULL || access(buf_text(&path), F_OK) < 0) {
        buf_clear(&path);
        buf_printf(&path, "%s/.dockerignore", build->context);
    }
    return file_read_optional(buf_text(&path), PATTERNS_BYTES_MAX, &text, &ERROR_INIT) == 0 &&
           parse_patterns(reader, &text, &rule->build_ignore);
}

/* Another mount hides the files below it, as an anonymous volume does with node_modules. What it
 * has in their place may be a database. */
static void ignore_mounts_below(const struct rules_reader *reader, const char *target,
                                struct buf *ignored)
{
    JSON_ARRAY_FOREACH (mount, service_mounts(reader)) {
        const char *rest = path_below(clean_absolute(reader, field_text(mount, "mountPath")),
                                      clean_absolute(reader, target));
        if (rest != NULL && rest[0] != '\0')
            buf_printf(ignored, "\n%s", rest);
    }
}

/* `ignored` has the rule's own patterns, one on each line. */
static void add_rule(const struct rules_reader *reader, struct watch_rule rule, struct buf *ignored,
                     const json_t *include)
{
    struct watch_rules *rules = reader->rules;
    buf_auto_t included = BUF_INIT;
    buf_printf(ignored, "\n%s", always_ignored);
    json_list_join(include, NULL, "\n", &included);
    if (!parse_patterns(reader, ignored, &rule.ignore) ||
        !parse_patterns(reader, &included, &rule.include) ||
        (!rule.is_mount && !read_build_ignore(reader, &rule))) {
        warn_about(reader, rule.tree.root, "is not watched: its patterns cannot be read");
        return;
    }
    rule.service = reader->service;
    rule.cursors = json_object();
    MEM_GROW(rules->items, rules->count, rules->capacity);
    rules->items[rules->count++] = rule;
}

/* ---- develop.watch */

static enum watch_action action_named(const char *name)
{
    if (string_equal(name, "rebuild"))
        return WATCH_DEPLOY;
    if (string_equal(name, "sync+exec"))
        return WATCH_EXEC;
    return string_equal(name, "sync") ? WATCH_NOTHING : WATCH_RESTART;
}

static void read_entry_rule(const struct rules_reader *reader, const json_t *entry)
{
    const char *action = field_text(entry, "action");
    struct watch_rule rule = {.tree.root = clean_absolute(reader, field_text(entry, "path")),
                              .action = action_named(action),
                              .command = field_at(entry, "exec.command")};
    buf_auto_t ignored = BUF_INIT;
    bool is_writable = false;
    if (string_has_prefix(action, "sync")) {
        rule.target = field_text(entry, "target");
        rule.starts_with_all = field_true(entry, "initial_sync");
        rule.is_durable =
            field_at(volume_at(reader, clean_absolute(reader, rule.target), &is_writable),
                     "persistentVolumeClaim") != NULL;
    }
    /* A container that restarts has only the files of its image, so they must be in there. */
    if (rule.action == WATCH_RESTART && rule.target != NULL && !rule.is_durable)
        rule = (struct watch_rule){.tree.root = rule.tree.root, .action = WATCH_DEPLOY};
    json_list_join(field_at(entry, "ignore"), NULL, "\n", &ignored);
    if (rule.target != NULL)
        ignore_mounts_below(reader, rule.target, &ignored);
    if (rule.action == WATCH_DEPLOY && reader->service->build == NULL)
        warn_about(reader, rule.tree.root,
                   "is not watched: the action needs `build`; or mount the path under `volumes`");
    else if (rule.action == WATCH_EXEC && json_array_size(rule.command) == 0)
        warn_about(reader, rule.tree.root, "is not watched: the action needs `exec.command`");
    else
        add_rule(reader, rule, &ignored, field_at(entry, "include"));
}

/* ---- Bind mounts */

static bool is_sent_by_other_mount(const struct watch_rules *rules, const char *source)
{
    for (size_t i = 0; i < rules->count; i++)
        if (rules->items[i].is_mount && rules->items[i].target != NULL &&
            path_below(source, rules->items[i].tree.root) != NULL)
            return true;
    return false;
}

/* Reads either the mounts that can be written to, or the read-only copies. */
static void read_mount_rule(const struct rules_reader *reader, const json_t *entry,
                            bool wants_writable)
{
    const char *source = clean_absolute(reader, field_text(entry, "source"));
    const char *target = clean_absolute(reader, field_text(entry, "target"));
    bool is_writable = false;
    const json_t *volume = volume_at(reader, target, &is_writable);
    const bool is_claim = field_at(volume, "persistentVolumeClaim") != NULL;
    /* Nothing can take the place of a file while it is a mount point. */
    const bool is_file = field_true(
        json_object_get(reader->service->local_mounts, field_text(entry, "target")), "isFile");
    const bool sends = is_claim && is_writable && !is_file;
    buf_auto_t ignored = BUF_INIT;
    if (volume == NULL || sends != wants_writable ||
        (is_claim && !sends && !is_file && is_sent_by_other_mount(reader->rules, source)))
        return;
    if (field_at(volume, "hostPath") != NULL) {
        if (path_below(source, reader->up->project.compose->directory) != NULL)
            warn_about(reader, source, "is not watched: the service mounts that path of its node");
        return;
    }
    ignore_mounts_below(reader, target, &ignored);
    add_rule(reader,
             (struct watch_rule){.tree.root = source,
                                 .target = sends ? target : NULL,
                                 .action = sends ? WATCH_NOTHING : WATCH_DEPLOY,
                                 .is_mount = true,
                                 .is_durable = sends},
             &ignored, NULL);
}

/* ---- The whole */

static void read_service_rules(const struct rules_reader *reader, bool is_first_pass)
{
    const json_t *model = json_object_get(field_at(reader->up->project.compose->model, "services"),
                                          reader->service->name);
    /* Saving a file must not run a migration again. */
    const bool is_server = project_kind(reader->service->workload)->has_rollouts;
    JSON_ARRAY_FOREACH (entry, field_at(model, "volumes"))
        if (is_server && string_equal(field_text(entry, "type"), "bind"))
            read_mount_rule(reader, entry, is_first_pass);
    JSON_ARRAY_FOREACH (entry, field_at(model, "develop.watch"))
        if (is_first_pass)
            read_entry_rule(reader, entry);
}

void watch_rules_init(struct watch_rules *rules, const struct up *up)
{
    *rules = (struct watch_rules){.count = 0};
    arena_init(&rules->arena, 0);
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < up->services_count; i++)
            if (up->services[i].stage != UP_SKIPPED)
                read_service_rules(&(struct rules_reader){rules, up, up->services[i].compose},
                                   pass == 0);
    for (size_t i = 0; i < rules->count; i++) {
        rules->items[i].tree.loop = client_loop(up->project.client);
        rules->items[i].tree.excludes = rule_excludes;
        rules->items[i].tree.user = &rules->items[i];
    }
}

void watch_rules_fini(struct watch_rules *rules)
{
    for (size_t i = 0; i < rules->count; i++) {
        watch_tree_fini(&rules->items[i].tree);
        json_decref(rules->items[i].in_image);
        json_decref(rules->items[i].cursors);
    }
    mem_free(rules->items);
    arena_fini(&rules->arena);
}
