#include "dockerfile/ignore.h"

#include <string.h>

#include "base/text.h"

#define PATH_BYTES_MAX 4096

/* ---- Matching one path component */

/* Returns true if a class such as "[a-z]" contains `c`, and advances `pattern` past it. An
 * unterminated class matches nothing. */
static bool class_has(const char **pattern, const char *end, unsigned char c)
{
    const char *at = *pattern + 1;
    bool found = false;
    bool negated = at < end && *at == '^';
    at += negated;
    for (bool first = true; at < end && (*at != ']' || first); first = false) {
        at += *at == '\\' && at + 1 < end;
        unsigned char low = (unsigned char)*at++;
        unsigned char high = low;
        if (at + 1 < end && *at == '-' && at[1] != ']') {
            high = (unsigned char)at[1];
            at += 2;
        }
        found = found || (c >= low && c <= high);
    }
    if (at >= end)
        return false;
    *pattern = at + 1;
    return found != negated;
}

/* Matches one character and advances both pointers. */
static bool step(const char **pattern, const char *pattern_end, const char **text,
                 const char *text_end)
{
    const char *at = *pattern;
    if (at == pattern_end)
        return false;
    if (*at == '?') {
        at++;
        while (*text + 1 < text_end && ((unsigned char)(*text)[1] & 0xc0) == 0x80)
            (*text)++; /* Skip UTF-8 continuation bytes. */
    } else if (*at == '[') {
        if (!class_has(&at, pattern_end, (unsigned char)**text))
            return false;
    } else {
        at += *at == '\\' && at + 1 < pattern_end;
        if (*at++ != **text)
            return false;
    }
    *pattern = at;
    (*text)++;
    return true;
}

/* Matches one path component. Backtracking to the most recent `*` is sufficient. */
static bool component_matches(const char *pattern, const char *pattern_end, const char *text,
                              const char *text_end)
{
    const char *star = NULL;
    const char *retry = text;
    while (text < text_end) {
        if (pattern < pattern_end && *pattern == '*') {
            star = ++pattern;
            retry = text;
        } else if (!step(&pattern, pattern_end, &text, text_end)) {
            if (star == NULL)
                return false;
            pattern = star;
            text = ++retry;
        }
    }
    while (pattern < pattern_end && *pattern == '*')
        pattern++;
    return pattern == pattern_end;
}

/* ---- Matching a whole path, where `**` matches any number of components */

static const char *component_end(const char *text)
{
    return text + strcspn(text, "/");
}

static const char *after(const char *end)
{
    return end + (*end == '/');
}

bool dockerfile_matches(const char *pattern, const char *text)
{
    const char *star = NULL;
    const char *retry = text;
    while (*text != '\0') {
        const char *pattern_end = component_end(pattern);
        const char *text_end = component_end(text);
        if (pattern_end - pattern == 2 && memcmp(pattern, "**", 2) == 0) {
            pattern = star = after(pattern_end);
            retry = text;
            if (*pattern == '\0')
                return true;
        } else if (*pattern != '\0' && component_matches(pattern, pattern_end, text, text_end)) {
            pattern = after(pattern_end);
            text = after(text_end);
        } else {
            if (star == NULL)
                return false;
            pattern = star;
            text = retry = after(component_end(retry));
        }
    }
    return *pattern == '\0';
}

bool dockerfile_matches_text(const char *pattern, const char *text, size_t size_bytes)
{
    return component_matches(pattern, pattern + strlen(pattern), text, text + size_bytes);
}

bool dockerfile_is_pattern(const char *text)
{
    for (; *text != '\0' && strchr("*?[", *text) == NULL; text++)
        text += *text == '\\' && text[1] != '\0';
    return *text != '\0';
}

bool dockerfile_clean_path(const char *path, size_t size_bytes, char *ret_path)
{
    size_t length = 0;
    bool stays_inside = true;
    while (size_bytes > 0) {
        const char *slash = memchr(path, '/', size_bytes);
        size_t part_bytes = slash != NULL ? (size_t)(slash - path) : size_bytes;
        if (part_bytes == 2 && memcmp(path, "..", 2) == 0) {
            stays_inside = stays_inside && length > 0;
            while (length > 0 && ret_path[--length] != '/')
                continue;
        } else if (part_bytes > 0 && (part_bytes != 1 || *path != '.')) {
            if (length > 0)
                ret_path[length++] = '/';
            memcpy(ret_path + length, path, part_bytes);
            length += part_bytes;
        }
        part_bytes += slash != NULL;
        path += part_bytes;
        size_bytes -= part_bytes;
    }
    ret_path[length] = '\0';
    return stays_inside;
}

/* ---- .dockerignore */

static void add_line(const char *line, size_t size_bytes, struct arena *arena,
                     struct dockerfile_ignore *ignore)
{
    if (size_bytes > 0 && *line == '#')
        return;
    while (size_bytes > 0 && strchr(" \t\r", line[size_bytes - 1]) != NULL)
        size_bytes--;
    while (size_bytes > 0 && (*line == ' ' || *line == '\t')) {
        line++;
        size_bytes--;
    }
    bool exception = size_bytes > 0 && *line == '!';
    size_t start = exception;
    while (start < size_bytes && (line[start] == ' ' || line[start] == '\t'))
        start++;
    char *pattern = arena_alloc(arena, size_bytes + 3, 1);
    char *path = pattern + exception;
    pattern[0] = '!'; /* The path overwrites this unless it is an exception ("!pattern"). */
    /* A pattern that names the root, or a path outside it, matches nothing. */
    if (!dockerfile_clean_path(line + start, size_bytes - start, path) || path[0] == '\0')
        return;
    /* A pattern such as "**.log" matches at any depth. */
    if (string_has_prefix(path, "**") && path[2] != '\0' && path[2] != '/') {
        memmove(path + 3, path + 1, strlen(path));
        path[2] = '/';
    }
    ignore->patterns[ignore->count++] = pattern;
    ignore->has_exceptions = ignore->has_exceptions || exception;
}

int dockerfile_ignore_parse(const char *text, size_t size_bytes, struct arena *arena,
                            struct dockerfile_ignore *ret_ignore, struct error *error)
{
    size_t lines_count = 1;
    if (size_bytes >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0) { /* Skip a byte order mark. */
        text += 3;
        size_bytes -= 3;
    }
    for (size_t i = 0; i < size_bytes; i++)
        lines_count += text[i] == '\n';
    if (lines_count > DOCKERFILE_PATTERNS_MAX || size_bytes > DOCKERFILE_PATTERNS_MAX * 256)
        return error_set(error, ERROR_LIMIT, "the file has more than %d lines or is too large",
                         DOCKERFILE_PATTERNS_MAX);
    struct dockerfile_ignore ignore = {
        .patterns = arena_alloc(arena, lines_count, sizeof(ignore.patterns[0]))};
    while (size_bytes > 0) {
        const char *end = memchr(text, '\n', size_bytes);
        size_t line_bytes = end != NULL ? (size_t)(end - text) : size_bytes;
        if (memchr(text, '\0', line_bytes) == NULL)
            add_line(text, line_bytes, arena, &ignore);
        line_bytes += end != NULL;
        text += line_bytes;
        size_bytes -= line_bytes;
    }
    *ret_ignore = ignore;
    return 0;
}

static bool matches_or_is_below(const char *pattern, const char *path)
{
    char directory[PATH_BYTES_MAX];
    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        size_t length = (size_t)(slash - path);
        if (length >= sizeof(directory))
            return false;
        memcpy(directory, path, length);
        directory[length] = '\0';
        if (dockerfile_matches(pattern, directory))
            return true;
    }
    return dockerfile_matches(pattern, path);
}

bool dockerfile_ignores(const struct dockerfile_ignore *ignore, const char *path)
{
    bool ignored = false;
    for (size_t i = 0; i < ignore->count; i++) {
        bool exception = ignore->patterns[i][0] == '!';
        if (ignored == exception && matches_or_is_below(ignore->patterns[i] + exception, path))
            ignored = !exception;
    }
    return ignored;
}

bool dockerfile_may_except_below(const struct dockerfile_ignore *ignore, const char *directory)
{
    size_t length = strlen(directory);
    for (size_t i = 0; i < ignore->count; i++) {
        const char *pattern = ignore->patterns[i] + 1;
        size_t literal = strcspn(pattern, "*?[\\");
        if (ignore->patterns[i][0] != '!' ||
            strncmp(pattern, directory, literal < length ? literal : length) != 0)
            continue;
        if (literal > length ? pattern[length] == '/' : pattern[literal] != '\0')
            return true;
    }
    return false;
}
