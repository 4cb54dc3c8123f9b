/* The survey does not load Compose projects. Loading stops at the first variable that is not set,
 * and skips inactive profiles, whereas the user may deploy with other variables and options later.
 * Each reference becomes a pattern for the end of a path instead, which errs toward omitting. */
#include "src/cli/download/survey.h"

#include <dirent.h>
#include <fnmatch.h>
#include <jansson.h>
#include <limits.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/ignore.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_modern.h"
#include "os/file.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/download/file_kinds.h"
#include "src/cli/run/git.h"

/* Reaches "services/api/deploy/compose.yaml", without listing all of a large data set. */
#define SURVEY_DEPTH_MAX       3
#define COMPOSE_FILE_BYTES_MAX ((size_t)1 << 20) /* `shoal up` rejects a larger one. */

struct survey {
    json_t *patterns;   /* The keys are for fnmatch(3), and match folded absolute paths. */
    json_t *identities; /* The keys are the device and inode numbers of the files that exist. */
    bool has_git_rules;
};

/* ---- References */

static bool identify_file(const char *path, char ret[static 64])
{
    struct stat status;
    return stat(path, &status) == 0 &&
           snprintf(ret, 64, "%ju %ju", (uintmax_t)status.st_dev, (uintmax_t)status.st_ino) > 0;
}

/* Protects every path that ends with `ending`, in which "*" is the only special character. */
static void add_ending(struct survey *survey, const char *ending)
{
    buf_auto_t pattern = BUF_INIT;
    MEM_AUTO char *clean = MEM_NEW_ARRAY(char, strlen(ending) + 1);
    (void)dockerfile_clean_path(ending, strlen(ending), clean);
    MEM_AUTO char *folded = file_path_fold(string_has_prefix(clean, "~/") ? clean + 2 : clean);
    if (folded[strspn(folded, "*/")] == '\0')
        return;
    buf_append_text(&pattern, "*/");
    for (const char *c = folded; *c != '\0'; c++)
        buf_append_byte(&pattern, (uint8_t)(*c == '[' ? '?' : *c));
    json_object_set_new_nocheck(survey->patterns, buf_text(&pattern), json_true());
}

/* Returns a new copy of an absolute path, in which the part that exists has no links. */
static char *resolve_existing(const char *path)
{
    buf_auto_t whole = BUF_INIT;
    for (size_t length = strlen(path); whole.size_bytes == 0; length--) {
        if (length > 0 && path[length] != '/' && path[length] != '\0')
            continue;
        MEM_AUTO char *start = mem_strndup(path, length);
        MEM_AUTO char *real = realpath(length > 0 ? start : "/", NULL);
        if (real != NULL || length == 0)
            buf_printf(&whole, "%s/%s", string_or_empty(real), path + length);
    }
    return mem_strdup(buf_text(&whole));
}

/* Protects one path, which is absolute or else relative to `directory`. The file's identity covers
 * the other names that a file system may have for it. */
static void add_path(struct survey *survey, const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    char identity[64];
    if (name[0] == '\0')
        return;
    MEM_AUTO char *here = name[0] != '/' && directory[0] != '/' ? realpath(".", NULL) : NULL;
    buf_printf(&path, "%s/%s%s", string_or_empty(here), name[0] == '/' ? "" : directory, name);
    add_ending(survey, buf_text(&path));
    MEM_AUTO char *real = resolve_existing(buf_text(&path));
    add_ending(survey, real);
    if (identify_file(buf_text(&path), identity))
        json_object_set_new(survey->identities, identity, json_true());
}

static void add_tree(struct survey *survey, const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/*", name);
    add_path(survey, directory, buf_text(&path));
}

/* Appends a Compose string, with "*" or else the default value in place of each variable. */
static void append_without_variables(const char *text, bool uses_defaults, struct buf *out)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
    while (*text != '\0') {
        if (*text != '$') {
            buf_append_byte(out, (uint8_t)*text++);
            continue;
        }
        const size_t length =
            1 + (text[1] == '{' ? strcspn(text + 1, "}") : strspn(text + 1, letters));
        const char *dash = uses_defaults ? memchr(text, '-', length) : NULL;
        if (dash != NULL)
            buf_append(out, dash + 1, (size_t)(text + length - dash - 1));
        else
            buf_append_byte(out, '*');
        text += length + (text[length] == '}');
    }
}

static void add_reference(struct survey *survey, const char *directory, const json_t *value)
{
    for (int uses_defaults = 0; uses_defaults < 2 && json_is_string(value); uses_defaults++) {
        buf_auto_t ending = BUF_INIT;
        append_without_variables(json_text(value), uses_defaults, &ending);
        add_ending(survey, buf_text(&ending));
        if (strchr(buf_text(&ending), '*') == NULL)
            add_path(survey, directory, buf_text(&ending));
    }
}

/* ---- Compose files */

/* `value` is a path, or a list of paths or of mappings with the member "path". */
static void add_references(struct survey *survey, const char *directory, const json_t *value)
{
    add_reference(survey, directory, value);
    JSON_ARRAY_FOREACH (item, value) {
        add_reference(survey, directory, item);
        add_reference(survey, directory, field_at(item, "path"));
    }
}

static void survey_compose_model(struct survey *survey, const char *directory, const json_t *model)
{
    JSON_ARRAY_FOREACH (entry, field_at(model, "include")) {
        add_reference(survey, directory, entry);
        add_references(survey, directory, field_at(entry, "path"));
        add_references(survey, directory, field_at(entry, "env_file"));
    }
    JSON_OBJECT_FOREACH (name, service, field_at(model, "services")) {
        add_references(survey, directory, field_at(service, "env_file"));
        add_references(survey, directory, field_at(service, "label_file"));
        add_reference(survey, directory, field_at(service, "extends.file"));
        add_reference(survey, directory, field_at(service, "build.dockerfile"));
    }
}

static void survey_yaml_file(struct survey *survey, const char *directory, const char *path)
{
    static const char *const tags[] = {"!reset", "!override", NULL};
    buf_auto_t text = BUF_INIT;
    struct model_documents documents;
    struct stat status;
    if (stat(path, &status) < 0 || !S_ISREG(status.st_mode) ||
        file_read(AT_FDCWD, path, O_NONBLOCK, COMPOSE_FILE_BYTES_MAX, &text, &ERROR_INIT) < 0 ||
        (strstr(buf_text(&text), "services") == NULL &&
         strstr(buf_text(&text), "include") == NULL) ||
        model_documents_parse_modern(bytes_of_buf(&text), &MODEL_LIMITS_DEFAULT, tags, &documents,
                                     &ERROR_INIT) < 0)
        return;
    for (size_t i = 0; i < documents.count; i++) {
        const json_t *model = documents.items[i].json;
        if (field_at(model, "services") != NULL || field_at(model, "include") != NULL)
            add_path(survey, directory, path);
        survey_compose_model(survey, directory, model);
    }
    model_documents_fini(&documents);
}

/* ---- Git */

/* Each entry of the output is a key, a newline, a value and a NUL. The path of an included file is
 * relative to the file that names it, so only its end is known. */
static void survey_git(struct survey *survey, const char *directory)
{
    static const char *const settings[] = {
        "config",
        "-z",
        "--path",
        "--get-regexp",
        "^(core\\.excludesfile|include\\.path|includeif\\..*\\.path)$",
        NULL};
    buf_auto_t text = BUF_INIT;
    (void)git_query(directory, settings, &text);
    for (size_t at = 0; at < text.size_bytes; at += strlen(buf_text(&text) + at) + 1) {
        const char *value = strchr(buf_text(&text) + at, '\n');
        if (value == NULL)
            continue;
        add_path(survey, directory, value + 1);
        add_ending(survey, value + 1);
    }
    if (git_is_repository(directory) &&
        git_query(directory, (const char *const[]){"rev-parse", "--git-common-dir", NULL}, &text))
        add_tree(survey, directory, buf_text(&text));
}

/* ---- The environment */

static void survey_kubeconfigs(struct survey *survey, const char *paths)
{
    json_auto_t *config = NULL;
    MEM_AUTO char *list = mem_strdup(paths);
    TOKENS_FOREACH (path, list, ":")
        add_path(survey, "", path);
    if (kubeconfig_read_list(paths, &config, &ERROR_INIT) < 0)
        return;
    JSON_ARRAY_FOREACH (user, field_at(config, "users"))
        add_path(survey, "", field_text(user, "user.tokenFile"));
    JSON_ARRAY_FOREACH (cluster, field_at(config, "clusters"))
        add_path(survey, "", field_text(cluster, "cluster.certificate-authority"));
}

/* Protects the programs that the client starts by name. An empty entry of PATH is the current
 * directory. */
static void survey_programs(struct survey *survey, local_records_environment *environment)
{
    const char *const commands[] = {"git",
                                    "ssh",
                                    "sh",
                                    "vi",
                                    environment("SHOAL_EDITOR"),
                                    environment("KUBE_EDITOR"),
                                    environment("VISUAL"),
                                    environment("EDITOR")};
    MEM_AUTO char *list = mem_strdup(string_or_empty(environment("PATH")));
    for (char *rest = list, *entry; (entry = strsep(&rest, ":")) != NULL;)
        for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
            const char *command = string_or_empty(commands[i]);
            MEM_AUTO char *program = mem_strndup(command, strcspn(command, " "));
            buf_auto_t directory = BUF_INIT;
            buf_printf(&directory, "%s/", entry[0] != '\0' ? entry : ".");
            add_path(survey, strchr(program, '/') == NULL ? buf_text(&directory) : "", program);
        }
}

static void survey_environment(struct survey *survey, const struct survey_request *request)
{
    /* Each variable names a file, or a directory whose listed entry is protected. */
    static const char *const settings[][2] = {
        {"GIT_CONFIG_GLOBAL", ""}, {"XDG_CONFIG_HOME", "/git/*"}, {"DOCKER_CONFIG", "/config.json"},
        {"HOME", "/.gitconfig"},   {"HOME", "/.config/git/*"},    {"HOME", "/.kube/config"}};
    local_records_environment *environment = request->environment;
    const char *separator = environment("COMPOSE_PATH_SEPARATOR");
    MEM_AUTO char *compose_files = mem_strdup(string_or_empty(environment("COMPOSE_FILE")));
    buf_auto_t path = BUF_INIT;
    TOKENS_FOREACH (file, compose_files, separator != NULL ? separator : ":") {
        add_path(survey, "", file);
        survey_yaml_file(survey, "", file);
    }
    survey_kubeconfigs(survey, string_or_empty(request->kubeconfig));
    survey_kubeconfigs(survey, string_or_empty(environment("KUBECONFIG")));
    survey_programs(survey, environment);
    if (local_records_path(environment, "", &path))
        add_tree(survey, "", buf_text(&path));
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        const char *value = string_or_empty(environment(settings[i][0]));
        buf_clear(&path);
        buf_printf(&path, "%s%s", value, settings[i][1]);
        if (value[0] != '\0')
            add_path(survey, "", buf_text(&path));
    }
}

/* ---- The walk */

/* A link makes its target obey the rules of its own name. The target may be missing. */
static void survey_link(struct survey *survey, const char *directory, const char *path)
{
    char to[PATH_MAX] = "";
    if (readlink(path, to, sizeof(to) - 1) <= 0)
        return;
    add_path(survey, directory, path);
    add_path(survey, directory, to);
}

static void survey_entry_named(struct survey *survey, const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    MEM_AUTO char *folded = file_path_fold(name);
    const enum file_kind kind = file_kind_of_name(folded);
    buf_printf(&path, "%s%s", directory, name);
    survey->has_git_rules |= STRING_IS_ONE_OF(folded, ".git", ".gitignore");
    if (kind == FILE_KIND_REPOSITORY)
        survey_git(survey, directory);
    else if (kind != FILE_KIND_DATA)
        survey_link(survey, directory, buf_text(&path));
    if (file_name_is_yaml(folded))
        survey_yaml_file(survey, directory, buf_text(&path));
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
        if (below != NULL && entry->d_type != DT_REG && !string_equal(entry->d_name, ".git") &&
            fstatat(dirfd(listing), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISDIR(status.st_mode)) {
            buf_auto_t path = BUF_INIT;
            buf_printf(&path, "%s%s/", directory, entry->d_name);
            json_array_append_new(below, json_string_nocheck(buf_text(&path)));
        }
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
        if (!request->is_downloaded(request->user, relative))
            survey_directory(survey, json_text(item), depth < SURVEY_DEPTH_MAX ? queue : NULL);
    }
}

struct survey *survey_new(const struct survey_request *request)
{
    struct survey *survey = MEM_NEW(struct survey);
    survey->patterns = json_object();
    survey->identities = json_object();
    survey_environment(survey, request);
    for (const char *slash = request->root; slash[1] != '\0'; slash = strchr(slash + 1, '/')) {
        MEM_AUTO char *parent = mem_strndup(request->root, (size_t)(slash - request->root) + 1);
        survey_directory(survey, parent, NULL);
    }
    if (!git_is_repository(request->root)) /* The user's own ignore file still applies. */
        survey_git(survey, request->root);
    survey_subdirectories(survey, request);
    return survey;
}

void survey_free(struct survey *survey)
{
    if (survey == NULL)
        return;
    json_decref(survey->patterns);
    json_decref(survey->identities);
    mem_free(survey);
}

bool survey_has(const struct survey *survey, const char *path)
{
    char identity[64];
    MEM_AUTO char *folded = file_path_fold(path);
    JSON_OBJECT_FOREACH (pattern, unused, survey->patterns)
        if (fnmatch(pattern, folded, FNM_NOESCAPE) == 0)
            return true;
    return identify_file(path, identity) && json_object_get(survey->identities, identity) != NULL;
}

bool survey_has_below(const struct survey *survey, const char *path)
{
    MEM_AUTO char *folded = file_path_fold(path);
    JSON_OBJECT_FOREACH (pattern, unused, survey->patterns) {
        MEM_AUTO char *parent = mem_strdup(pattern);
        for (char *slash; (slash = strrchr(parent, '/')) != NULL;) {
            *slash = '\0';
            if (parent[strspn(parent, "*/")] != '\0' && fnmatch(parent, folded, FNM_NOESCAPE) == 0)
                return true;
        }
    }
    return false;
}

bool survey_has_git_rules(const struct survey *survey)
{
    return survey->has_git_rules;
}
