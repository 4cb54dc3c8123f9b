#include "src/cli/run/gitignore.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/cli/run/git.h"

#define RULES_BYTES_MAX ((size_t)4 << 20)

struct rule {
    char *pattern;
    /* The length of the path of the directory to which the pattern is relative, including its
     * "/". */
    size_t base_length;
    bool is_negated, is_anchored, needs_directory;
};

/* A directory that the walk is in. */
struct level {
    char *path;                     /* Absolute, with a final "/". */
    size_t rules_from, rules_count; /* The rules that apply in it. Later ones take precedence. */
    int match_flags;
    bool is_ignored;  /* The walk is here only for some exempt files. */
    bool is_included; /* Everything in it is exempt. */
};

struct gitignore {
    char *root; /* With a final "/". */
    struct rule *rules;
    size_t rules_count, rules_capacity;
    struct level *levels;
    size_t levels_count, levels_capacity;
    /* Its keys are absolute paths. The value is true for an included one, and false for a tracked
     * file and for the parents of both. */
    json_t *exempt;
};

/* ---- Patterns */

static const char *next_component(const char *path)
{
    const char *slash = strchr(path, '/');
    return slash != NULL ? slash + 1 : path + strlen(path);
}

static bool component_matches(const char *pattern, const char *path, int flags)
{
    MEM_AUTO char *wanted = mem_strndup(pattern, strcspn(pattern, "/"));
    MEM_AUTO char *name = mem_strndup(path, strcspn(path, "/"));
    return fnmatch(wanted, name, flags) == 0;
}

/* A component "**" stands for any number of others, and for at least one at the end. Only the last
 * one is ever retried, so the time is quadratic. */
static bool path_matches(const char *pattern, const char *path, int flags)
{
    const char *retry_pattern = NULL, *retry_path = NULL;
    while (*path != '\0') {
        const size_t stars = strspn(pattern, "*");
        if (stars >= 2 && pattern[stars] == '\0')
            return true;
        if (stars >= 2 && pattern[stars] == '/') {
            retry_pattern = pattern += stars + 1;
            retry_path = path;
        } else if (*pattern != '\0' && component_matches(pattern, path, flags)) {
            pattern = next_component(pattern);
            path = next_component(path);
        } else if (retry_pattern != NULL) {
            pattern = retry_pattern;
            path = retry_path = next_component(retry_path);
        } else {
            return false;
        }
    }
    return *pattern == '\0';
}

static bool rules_ignore(const struct gitignore *ignore, const struct level *level,
                         const char *path, bool is_directory)
{
    for (size_t i = level->rules_count; i-- > level->rules_from;) {
        const struct rule *rule = &ignore->rules[i];
        if ((is_directory || !rule->needs_directory) &&
            (rule->is_anchored
                 ? path_matches(rule->pattern, path + rule->base_length, level->match_flags)
                 : fnmatch(rule->pattern, strrchr(path, '/') + 1, level->match_flags) == 0))
            return !rule->is_negated;
    }
    return false;
}

/* Returns the length without the trailing spaces that no backslash protects. */
static size_t trimmed_length(const char *line, size_t length)
{
    size_t end = 0;
    for (size_t i = 0; i < length; i++) {
        const bool is_escape = line[i] == '\\' && i + 1 < length;
        i += is_escape;
        if (is_escape || line[i] != ' ')
            end = i + 1;
    }
    return end;
}

static void add_rule(struct gitignore *ignore, const char *line, size_t length, size_t base_length)
{
    struct rule rule = {.base_length = base_length, .is_negated = line[0] == '!'};
    length = trimmed_length(line, length - (length > 0 && line[length - 1] == '\r'));
    if (length <= rule.is_negated || line[0] == '#')
        return;
    rule.needs_directory = line[length - 1] == '/';
    line += rule.is_negated;
    length -= (size_t)rule.is_negated + rule.needs_directory;
    rule.is_anchored = memchr(line, '/', length) != NULL;
    const size_t skipped = rule.is_anchored && line[0] == '/';
    rule.pattern = mem_strndup(line + skipped, length - skipped);
    MEM_GROW(ignore->rules, ignore->rules_count, ignore->rules_capacity);
    ignore->rules[ignore->rules_count++] = rule;
}

/* `file` is absolute, or relative to `directory`. */
static int read_rules(struct gitignore *ignore, const char *directory, const char *file,
                      struct error *error)
{
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    buf_printf(&path, "%s%s", file[0] == '/' ? "" : directory, file);
    if (access(buf_text(&path), F_OK) < 0)
        return 0;
    if (file_read(AT_FDCWD, buf_text(&path), O_NONBLOCK, RULES_BYTES_MAX, &text, error) < 0)
        return -1;
    const char *line = buf_text(&text);
    line += string_has_prefix(line, "\xef\xbb\xbf") ? 3 : 0;
    for (size_t length; *line != '\0'; line += length + (line[length] == '\n')) {
        length = strcspn(line, "\n");
        add_rule(ignore, line, length, strlen(directory));
    }
    return 0;
}

/* ---- Repositories */

static bool query_git(const char *directory, const char *command, const char *option,
                      const char *operand, struct buf *out)
{
    return git_query(directory, (const char *const[]){command, option, operand, NULL}, out);
}

static void add_exempt(struct gitignore *ignore, const char *directory, const char *path,
                       bool with_contents)
{
    buf_auto_t whole = BUF_INIT;
    buf_printf(&whole, "%s%s", directory, path);
    const char *text = buf_text(&whole);
    for (size_t length = whole.size_bytes; length > strlen(directory); length--)
        if ((text[length] == '/' || text[length] == '\0') &&
            json_object_getn(ignore->exempt, text, length) == NULL)
            json_object_setn_new_nocheck(ignore->exempt, text, length, json_false());
    if (with_contents)
        json_object_set_new_nocheck(ignore->exempt, text, json_true());
}

/* No rule from outside applies in a repository, except for those of the user. */
static int enter_repository(struct gitignore *ignore, struct level *level, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    const char *directory = level->path, *config = getenv("XDG_CONFIG_HOME"),
               *home = getenv("HOME");
    level->rules_from = ignore->rules_count;
    level->is_ignored = false;
    if (query_git(directory, "ls-files", "-z", NULL, &text))
        for (size_t at = 0; at < text.size_bytes; at += strlen(buf_text(&text) + at) + 1)
            add_exempt(ignore, directory, buf_text(&text) + at, false);
    const bool ignores_case = query_git(directory, "config", "--bool", "core.ignoreCase", &text) &&
                              string_equal(buf_text(&text), "true");
    level->match_flags = ignores_case ? FNM_CASEFOLD : 0;
    if (!query_git(directory, "config", "--path", "core.excludesFile", &text)) {
        if (config != NULL && config[0] != '\0')
            buf_printf(&text, "%s/git/ignore", config);
        else if (home != NULL)
            buf_printf(&text, "%s/.config/git/ignore", home);
    }
    if (text.size_bytes > 0 && read_rules(ignore, directory, buf_text(&text), error) < 0)
        return -1;
    const bool is_known = query_git(directory, "rev-parse", "--git-path", "info/exclude", &text);
    return read_rules(ignore, directory, is_known ? buf_text(&text) : ".git/info/exclude", error);
}

/* ---- The walk */

/* Takes ownership of `level.path`. */
static int enter_level(struct gitignore *ignore, struct level level, struct error *error)
{
    const bool is_top = ignore->levels_count == 0 || git_is_repository(level.path);
    const bool is_read = (!is_top || enter_repository(ignore, &level, error) == 0) &&
                         read_rules(ignore, level.path, ".gitignore", error) == 0;
    level.rules_count = ignore->rules_count;
    MEM_GROW(ignore->levels, ignore->levels_count, ignore->levels_capacity);
    ignore->levels[ignore->levels_count++] = level;
    return is_read ? 0 : -1;
}

static void leave_level(struct gitignore *ignore)
{
    mem_free(ignore->levels[--ignore->levels_count].path);
    const size_t count =
        ignore->levels_count > 0 ? ignore->levels[ignore->levels_count - 1].rules_count : 0;
    while (ignore->rules_count > count)
        mem_free(ignore->rules[--ignore->rules_count].pattern);
}

/* Returns the length of the repository's path, with its "/", or that of `root` if there is none. */
static size_t top_length(const char *root)
{
    for (size_t length = strlen(root); length > 0; length--) {
        MEM_AUTO char *parent = mem_strndup(root, length);
        if (root[length - 1] == '/' && git_is_repository(parent))
            return length;
    }
    return strlen(root);
}

struct gitignore *gitignore_new(const char *root, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    struct gitignore *ignore = MEM_NEW(struct gitignore);
    struct level level = {.path = NULL};
    buf_printf(&path, "%s/", root);
    ignore->root = mem_strdup(buf_text(&path));
    ignore->exempt = json_object();
    for (size_t length = top_length(ignore->root); length <= path.size_bytes; length++) {
        if (ignore->root[length - 1] != '/')
            continue;
        level.path = mem_strndup(ignore->root, length);
        if (enter_level(ignore, level, error) < 0) {
            gitignore_free(ignore);
            return NULL;
        }
        level = ignore->levels[ignore->levels_count - 1];
    }
    return ignore;
}

void gitignore_free(struct gitignore *ignore)
{
    if (ignore == NULL)
        return;
    while (ignore->levels_count > 0)
        leave_level(ignore);
    json_decref(ignore->exempt);
    mem_free(ignore->levels);
    mem_free(ignore->rules);
    mem_free(ignore->root);
    mem_free(ignore);
}

void gitignore_include(struct gitignore *ignore, const char *path)
{
    if (path[0] == '\0')
        ignore->levels[ignore->levels_count - 1].is_included = true;
    add_exempt(ignore, ignore->root, path, true);
}

int gitignore_check(struct gitignore *ignore, const char *path, bool is_directory,
                    struct error *error)
{
    buf_auto_t whole = BUF_INIT;
    buf_printf(&whole, "%s%s", ignore->root, path);
    while (!string_has_prefix(buf_text(&whole), ignore->levels[ignore->levels_count - 1].path))
        leave_level(ignore);
    struct level level = ignore->levels[ignore->levels_count - 1];
    const json_t *exempt = json_object_get(ignore->exempt, buf_text(&whole));
    level.is_included |= json_is_true(exempt);
    level.is_ignored |= rules_ignore(ignore, &level, buf_text(&whole), is_directory);
    if (level.is_ignored && !level.is_included && exempt == NULL)
        return 1;
    if (!is_directory)
        return 0;
    buf_append_byte(&whole, '/');
    level.path = mem_strdup(buf_text(&whole));
    return enter_level(ignore, level, error);
}

/* Checking a directory leaves the levels that it is not below, including its own. */
int gitignore_check_file(struct gitignore *ignore, const char *path, struct error *error)
{
    for (const char *slash = path; (slash = strchr(slash, '/')) != NULL; slash++) {
        MEM_AUTO char *directory = mem_strndup(path, (size_t)(slash - path));
        const int verdict = gitignore_check(ignore, directory, true, error);
        if (verdict != 0)
            return verdict;
    }
    return gitignore_check(ignore, path, false, error);
}
