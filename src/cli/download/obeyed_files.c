#include "src/cli/download/obeyed_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/download/file_kinds.h"
#include "src/cli/download/obeyed_compose_files.h"
#include "src/cli/download/partial.h"
#include "src/cli/run/git.h"

/* Reaches "services/api/deploy/compose.yaml", without listing all of a large data set. */
#define SURVEY_DEPTH_MAX 3

#define INCLUDES_MAX         256 /* Files can include each other under ever longer names. */
#define SSH_CONFIG_BYTES_MAX ((size_t)16 << 20)

struct survey {
    struct path_set *paths;
    struct survey_compose compose; /* Its files are read last. */
    json_t *projects; /* The keys are the directories in which a command may find a project. */
    json_t *links;    /* An array of the paths of the links that the walk has seen. */
    bool has_git_rules;
};

/* A link makes its target obey the rules of its own name. */
static void survey_link(struct survey *survey, const char *directory, const char *name)
{
    struct stat status;
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s%s", directory, name);
    if (lstat(buf_text(&path), &status) == 0 && S_ISLNK(status.st_mode))
        path_set_add(survey->paths, directory, name);
}

/* Adds the links in `directory`, which ends with a slash, whose names match `pattern`. */
static void survey_links(struct survey *survey, const char *directory, const char *pattern)
{
    DIR *listing = opendir(directory);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (fnmatch(pattern, entry->d_name, 0) == 0)
            survey_link(survey, directory, entry->d_name);
    closedir(listing);
}

/* Adds a file of settings, and appends it to `queue` if it has yet to be read. */
static void add_included(struct survey *survey, const char *path, json_t *queue)
{
    struct stat status;
    path_set_add(survey->paths, "", path);
    if (stat(path, &status) == 0 && S_ISREG(status.st_mode) && !json_list_has(queue, path) &&
        json_array_size(queue) < INCLUDES_MAX)
        json_array_append_new(queue, json_string_nocheck(path));
}

/* ---- Git */

/* Adds a directory of Git's, and the targets of its links, as hooks and dotfiles often are. */
static void survey_git_directory(struct survey *survey, const char *top, const char *name)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s%s/", name[0] == '/' ? "" : top, name);
    path_set_add_tree(survey->paths, top, name);
    survey_links(survey, buf_text(&path), "*");
}

/* `parent` is the value of a variable, or NULL. */
static void survey_git_of_user(struct survey *survey, const char *parent, const char *name)
{
    buf_auto_t top = BUF_INIT;
    if (parent == NULL || parent[0] == '\0')
        return;
    buf_printf(&top, "%s/", parent);
    survey_git_directory(survey, buf_text(&top), name);
}

static void survey_repository(struct survey *survey, const char *top)
{
    static const char *const directories[] = {
        "rev-parse", "--git-common-dir", "--git-path", "info", "--git-path", "hooks", NULL};
    buf_auto_t text = BUF_INIT;
    if (!git_query(top, directories, &text))
        return;
    MEM_AUTO char *lines = mem_strdup(buf_text(&text));
    TOKENS_FOREACH (name, lines, "\n")
        survey_git_directory(survey, top, name);
}

/* Reads `file`, or else the active configuration, and appends the files that it includes to
 * `queue`. Each entry of the output is "file:" and its origin, a NUL, a key, a newline, a value and
 * a NUL. */
static void survey_git_settings(struct survey *survey, const char *directory, const char *file,
                                json_t *queue)
{
    static const char keys[] =
        "^(core\\.((excludes|attributes)file|hookspath)|include\\.path|includeif\\..*\\.path)$";
    buf_auto_t text = BUF_INIT, source = BUF_INIT;
    buf_printf(&source, "%s%s", file != NULL ? "--file=" : "--includes", string_or_empty(file));
    (void)git_query(directory,
                    (const char *const[]){"config", buf_text(&source), "-z", "--show-origin",
                                          "--path", "--get-regexp", keys, NULL},
                    &text);
    const char *origin = "";
    for (size_t at = 0; at < text.size_bytes; at += strlen(buf_text(&text) + at) + 1) {
        const char *entry = buf_text(&text) + at, *value = strchr(entry, '\n');
        if (string_has_prefix(entry, "file:")) {
            origin = entry + strlen("file:");
        } else if (string_has_prefix(entry, "core.hookspath\n")) {
            if (git_is_repository(directory)) /* A relative path starts at the top of the tree. */
                survey_git_directory(survey, directory, value + 1);
        } else if (value != NULL && string_has_prefix(entry, "core.")) {
            path_set_add(survey->paths, directory, value + 1);
            path_set_add_ending(survey->paths, value + 1);
        } else if (value != NULL) {
            buf_auto_t path = BUF_INIT;
            if (value[1] != '/')
                buf_printf(&path, "%s%.*s", origin[0] != '/' ? directory : "",
                           (int)(path_last_name(origin) - origin), origin);
            buf_append_text(&path, value + 1);
            add_included(survey, buf_text(&path), queue);
        }
    }
}

/* Git skips an include whose condition does not hold, but it may hold on another branch. */
static void survey_git(struct survey *survey, const char *directory)
{
    json_auto_t *queue = json_array();
    survey_git_settings(survey, directory, NULL, queue);
    JSON_ARRAY_FOREACH (file, queue)
        survey_git_settings(survey, directory, json_text(file), queue);
    if (git_is_repository(directory))
        survey_repository(survey, directory);
}

/* ---- The environment */

static void survey_kubeconfigs(struct survey *survey, const char *paths)
{
    json_auto_t *config = NULL;
    MEM_AUTO char *list = mem_strdup(paths);
    TOKENS_FOREACH (path, list, ":")
        path_set_add(survey->paths, "", path);
    if (kubeconfig_read_list(paths, &config, &ERROR_INIT) < 0)
        return;
    JSON_ARRAY_FOREACH (user, field_at(config, "users"))
        path_set_add(survey->paths, "", field_text(user, "user.tokenFile"));
    JSON_ARRAY_FOREACH (cluster, field_at(config, "clusters"))
        path_set_add(survey->paths, "", field_text(cluster, "cluster.certificate-authority"));
}

/* Protects all matches, but reads only those of a wildcard in the last component. */
static void add_included_matches(struct survey *survey, const char *pattern, json_t *queue)
{
    const char *name = path_last_name(pattern);
    MEM_AUTO char *directory = mem_strndup(pattern, (size_t)(name - pattern));
    DIR *listing = opendir(directory);
    path_set_add(survey->paths, "", pattern);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, "%s%s", directory, entry->d_name);
        if (fnmatch(name, entry->d_name, FNM_PERIOD) == 0)
            add_included(survey, buf_text(&path), queue);
    }
    closedir(listing);
}

/* The arguments of Include are patterns, and are relative to ~/.ssh (ssh_config(5)). */
static void survey_ssh_include(struct survey *survey, const char *home, const char *arguments,
                               json_t *queue)
{
    for (const char *at = arguments; *(at += strspn(at, " \t=")) != '\0' && *at != '#';) {
        const bool is_quoted = *at == '"' || *at == '\'';
        const char *start = at + is_quoted;
        const size_t length = strcspn(start, !is_quoted ? " \t" : *at == '"' ? "\"" : "'");
        const size_t skipped = string_has_prefix(start, "~/") ? 2 : 0;
        buf_auto_t pattern = BUF_INIT;
        if (start[0] != '/')
            buf_printf(&pattern, "%s/%s", home, skipped > 0 ? "" : ".ssh/");
        buf_append(&pattern, start + skipped, length - skipped);
        add_included_matches(survey, buf_text(&pattern), queue);
        at = start + length + (start[length] != '\0');
    }
}

/* `shoal node add` starts ssh, whose configuration can name commands. */
static void survey_ssh(struct survey *survey, const char *home)
{
    static const char keyword[] = "include";
    json_auto_t *queue = json_array();
    buf_auto_t first = BUF_INIT;
    buf_printf(&first, "%s/.ssh/config", home);
    add_included(survey, buf_text(&first), queue);
    JSON_ARRAY_FOREACH (file, queue) {
        buf_auto_t text = BUF_INIT;
        (void)file_read_optional(json_text(file), SSH_CONFIG_BYTES_MAX, &text, &ERROR_INIT);
        MEM_AUTO char *lines = mem_strdup(buf_text(&text));
        TOKENS_FOREACH (line, lines, "\r\n") {
            const char *word = line + strspn(line, " \t");
            if (strncasecmp(word, keyword, strlen(keyword)) == 0)
                survey_ssh_include(survey, home, word + strlen(keyword), queue);
        }
    }
}

/* Adds the `count` names in each directory of a list such as PATH, in which an empty entry is the
 * current directory. */
static void survey_search_path(struct survey *survey, const char *list, const char *const *names,
                               size_t count)
{
    MEM_AUTO char *copy = list != NULL && list[0] != '\0' ? mem_strdup(list) : NULL;
    for (char *rest = copy, *entry; (entry = strsep(&rest, ":")) != NULL;) {
        buf_auto_t directory = BUF_INIT;
        buf_printf(&directory, "%s/", entry[0] != '\0' ? entry : ".");
        for (size_t i = 0; i < count; i++) {
            path_set_add(survey->paths, buf_text(&directory), names[i]);
            if (strchr(names[i], '*') != NULL) /* The set follows only a link that is named. */
                survey_links(survey, buf_text(&directory), names[i]);
        }
    }
}

/* Protects the client, the programs that it starts by name, and their libraries. A library needs no
 * executable bit, and the loader also searches subdirectories for it. Installation guides often
 * leave an empty entry in LD_LIBRARY_PATH. */
static void survey_programs(struct survey *survey, local_records_environment *environment)
{
    static const char *const programs[] = {"shoal", "git", "ssh", "sh", "vi"};
    static const char *const editors[] = {"SHOAL_EDITOR", "KUBE_EDITOR", "VISUAL", "EDITOR"};
    static const char *const libraries[] = {"*.so", "*.so.*"};
    static const char *const preloads[] = {"LD_PRELOAD", "LD_AUDIT"};
    for (size_t i = 0; i < ARRAY_LENGTH(preloads); i++) {
        MEM_AUTO char *list = mem_strdup(string_or_empty(environment(preloads[i])));
        TOKENS_FOREACH (library, list, ": ")
            path_set_add(survey->paths, "", library);
    }
    survey_search_path(survey, environment("PATH"), programs, ARRAY_LENGTH(programs));
    survey_search_path(survey, environment("LD_LIBRARY_PATH"), libraries, ARRAY_LENGTH(libraries));
    for (size_t i = 0; i < ARRAY_LENGTH(editors); i++) {
        const char *command = string_or_empty(environment(editors[i]));
        MEM_AUTO char *program = mem_strndup(command, strcspn(command, " "));
        survey_search_path(survey, strchr(program, '/') == NULL ? environment("PATH") : ".",
                           (const char *const[]){program}, 1);
    }
}

static void survey_environment(struct survey *survey, const struct survey_request *request)
{
    /* Each variable names a file, or a directory whose listed entry is protected. */
    static const char *const settings[][2] = {{"GIT_CONFIG_GLOBAL", ""},
                                              {"GIT_CONFIG_SYSTEM", ""},
                                              {"DOCKER_CONFIG", "/config.json"},
                                              {"HOME", "/.gitconfig"},
                                              {"HOME", "/.docker/config.json"}};
    local_records_environment *environment = request->environment;
    const char *separator = environment("COMPOSE_PATH_SEPARATOR");
    buf_auto_t path = BUF_INIT, usual_kubeconfig = BUF_INIT;
    survey_compose_list(&survey->compose, "", string_or_empty(environment("COMPOSE_FILE")),
                        separator != NULL && separator[0] != '\0' ? separator : ":");
    buf_printf(&usual_kubeconfig, "%s/.kube/config", string_or_empty(environment("HOME")));
    survey_kubeconfigs(survey, buf_text(&usual_kubeconfig));
    survey_kubeconfigs(survey, string_or_empty(request->kubeconfig));
    survey_kubeconfigs(survey, string_or_empty(environment("KUBECONFIG")));
    survey_programs(survey, environment);
    survey_git_of_user(survey, environment("HOME"), ".config/git");
    survey_git_of_user(survey, environment("XDG_CONFIG_HOME"), "git");
    survey_ssh(survey, string_or_empty(environment("HOME")));
    if (local_records_path(environment, "", &path))
        path_set_add_tree(survey->paths, "", buf_text(&path));
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        const char *value = string_or_empty(environment(settings[i][0]));
        buf_clear(&path);
        buf_printf(&path, "%s%s", value, settings[i][1]);
        if (value[0] != '\0')
            path_set_add(survey->paths, "", buf_text(&path));
    }
}

/* ---- The walk */

static void survey_entry_named(struct survey *survey, const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    MEM_AUTO char *folded = file_path_fold(name);
    const enum file_kind kind = file_kind_of_name(name);
    buf_printf(&path, "%s%s", directory, name);
    survey->has_git_rules |= STRING_IS_ONE_OF(folded, ".git", ".gitignore");
    if (kind == FILE_KIND_REPOSITORY)
        survey_git(survey, directory);
    else if (kind != FILE_KIND_DATA)
        survey_link(survey, directory, name);
    if (file_name_is_yaml(name))
        json_array_append_new(survey->compose.files, json_string_nocheck(buf_text(&path)));
    if (string_equal(folded, ".env"))
        survey_compose_variables(&survey->compose, directory);
    if (string_equal(folded, ".env") || kind == FILE_KIND_COMPOSE)
        json_object_set_new_nocheck(survey->projects, directory, json_true());
}

/* Appends the subdirectories to `below`, unless that is NULL. All paths end with "/". */
static void survey_directory(struct survey *survey, const char *directory, json_t *below)
{
    DIR *listing = opendir(directory);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        struct stat status;
        if (STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            continue;
        survey_entry_named(survey, directory, entry->d_name);
        if (entry->d_type == DT_REG || string_equal(entry->d_name, ".git") ||
            fstatat(dirfd(listing), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) < 0)
            continue;
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, "%s%s%s", directory, entry->d_name, S_ISDIR(status.st_mode) ? "/" : "");
        if (S_ISLNK(status.st_mode))
            json_array_append_new(survey->links, json_string_nocheck(buf_text(&path)));
        else if (S_ISDIR(status.st_mode) && below != NULL)
            json_array_append_new(below, json_string_nocheck(buf_text(&path)));
    }
    closedir(listing);
}

static void survey_subdirectories(struct survey *survey, const struct survey_request *request)
{
    json_auto_t *queue = json_array();
    survey_directory(survey, request->root, queue);
    JSON_ARRAY_FOREACH (item, queue) {
        const char *below = json_text(item) + strlen(request->root);
        MEM_AUTO char *relative = mem_strndup(below, strlen(below) - 1);
        size_t depth = 0;
        for (const char *c = below; *c != '\0'; c++)
            depth += *c == '/';
        const bool descends =
            depth < SURVEY_DEPTH_MAX || json_object_get(request->sent, relative) != NULL;
        if (!request->is_downloaded(request->user, relative))
            survey_directory(survey, json_text(item), descends ? queue : NULL);
    }
}

/* Surveys each directory that a "/" in `path` ends, unless it is also on the way to `known`. */
static void survey_ancestors(struct survey *survey, const char *path, const char *known)
{
    for (const char *slash = path; (slash = strchr(slash, '/')) != NULL; slash++) {
        MEM_AUTO char *directory = mem_strndup(path, (size_t)(slash - path) + 1);
        if (!string_has_prefix(known, directory))
            survey_directory(survey, directory, NULL);
    }
}

/* The user's next command starts here, wherever the files go. It prefers $PWD, which may lead
 * through a link. Git's rules here do not apply in the destination. */
static void survey_current_directory(struct survey *survey, const struct survey_request *request)
{
    MEM_AUTO char *physical = realpath(".", NULL);
    const char *logical = string_or_empty(request->environment("PWD"));
    const bool has_git_rules = survey->has_git_rules;
    buf_auto_t here = BUF_INIT, as_typed = BUF_INIT;
    buf_printf(&here, "%s/", string_or_empty(physical));
    buf_printf(&as_typed, "%s/", logical[0] == '/' ? logical : "");
    survey_ancestors(survey, buf_text(&here), request->root);
    survey_ancestors(survey, buf_text(&as_typed), buf_text(&here));
    json_object_set_new_nocheck(survey->projects, buf_text(&here), json_true());
    survey->has_git_rules = has_git_rules;
}

struct survey *survey_new(const struct survey_request *request)
{
    struct survey *survey = MEM_NEW(struct survey);
    survey->paths = path_set_new();
    survey->projects = json_object();
    survey->links = json_array();
    survey->compose =
        (struct survey_compose){survey->paths, request->environment, json_array(), json_array()};
    survey_environment(survey, request);
    MEM_AUTO char *above = mem_strndup(request->root, strlen(request->root) - 1);
    survey_ancestors(survey, above, "");
    survey_current_directory(survey, request);
    if (!git_is_repository(request->root)) /* The user's own ignore file still applies. */
        survey_git(survey, request->root);
    survey_subdirectories(survey, request);
    JSON_OBJECT_FOREACH (directory, unused, survey->projects)
        survey_compose_project(&survey->compose, directory, NULL);
    survey_compose_files(&survey->compose);
    JSON_ARRAY_FOREACH (link, survey->links) /* A pattern does not tell where a match leads. */
        if (path_set_has(survey->paths, json_text(link)))
            path_set_add(survey->paths, "", json_text(link));
    return survey;
}

void survey_free(struct survey *survey)
{
    if (survey == NULL)
        return;
    path_set_free(survey->paths);
    json_decref(survey->compose.files);
    json_decref(survey->compose.variables);
    json_decref(survey->projects);
    json_decref(survey->links);
    mem_free(survey);
}

const struct path_set *survey_paths(const struct survey *survey)
{
    return survey->paths;
}

bool survey_has_git_rules(const struct survey *survey)
{
    return survey->has_git_rules;
}
