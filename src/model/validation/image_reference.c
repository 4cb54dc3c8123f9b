/* Validates image references with the grammar of the distribution/reference package:
 * [host[:port]/]path[:tag][@algorithm:hex]. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/pod/status.h"
#include "src/model/validation/formats.h"

#define TAG_CHARS_MAX 128

static bool only(const char *text, size_t count, const char *allowed)
{
    return strspn(text, allowed) >= count;
}

#define LOWER  "abcdefghijklmnopqrstuvwxyz"
#define UPPER  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

static const char *path_problem(const char *text, size_t count)
{
    if (count == 0)
        return "the path has an empty component";
    if (strcspn(text, UPPER) < count)
        return "the path must be lowercase";
    if (!only(text, count, LOWER DIGITS "._-") || strchr("._-", text[0]) != NULL ||
        strchr("._-", text[count - 1]) != NULL)
        return "the path must consist of lowercase letters and digits, separated by '.', '_' or "
               "'-'";
    return NULL;
}

static bool is_registry(const char *text, size_t count)
{
    return memchr(text, '.', count) != NULL || memchr(text, ':', count) != NULL ||
           (count == 9 && string_has_prefix(text, "localhost"));
}

static const char *registry_problem(const char *text, size_t count)
{
    const char *colon = memchr(text, ':', count);
    size_t host_count = text[0] == '[' ? count : colon != NULL ? (size_t)(colon - text) : count;
    if (host_count == 0 || !only(text, host_count, LOWER UPPER DIGITS ".-[]:"))
        return "the registry is not a valid hostname";
    if (text[0] != '[' && colon != NULL &&
        (host_count + 1 == count || !only(colon + 1, count - host_count - 1, DIGITS)))
        return "the registry port is not a number";
    return NULL;
}

static const char *digest_problem(const char *digest)
{
    if (string_has_prefix(digest, "sha256:"))
        return strlen(digest + 7) == 64 && only(digest + 7, 64, DIGITS "abcdef")
                   ? NULL
                   : "a sha256 digest must have 64 hexadecimal digits";
    if (string_has_prefix(digest, "sha512:"))
        return strlen(digest + 7) == 128 && only(digest + 7, 128, DIGITS "abcdef")
                   ? NULL
                   : "a sha512 digest must have 128 hexadecimal digits";
    return "the digest must start with sha256: or sha512:";
}

static const char *tag_problem(const char *tag)
{
    size_t count = strlen(tag);
    if (count == 0 || count > TAG_CHARS_MAX || !only(tag, count, LOWER UPPER DIGITS "_.-") ||
        tag[0] == '.' || tag[0] == '-')
        return "the tag must consist of letters, digits, '_', '.' and '-'";
    return NULL;
}

static const char *name_problem(const char *name)
{
    const char *slash = strchr(name, '/');
    if (slash != NULL && is_registry(name, (size_t)(slash - name))) {
        const char *problem = registry_problem(name, (size_t)(slash - name));
        if (problem != NULL)
            return problem;
        name = slash + 1;
    }
    for (;;) {
        size_t count = strcspn(name, "/");
        const char *problem = path_problem(name, count);
        if (problem != NULL || name[count] == '\0')
            return problem;
        name += count + 1;
    }
}

/* Splits `reference` in place into name, tag and digest. Missing parts are NULL. */
static void split(char *reference, char **ret_tag, char **ret_digest)
{
    *ret_tag = NULL;
    *ret_digest = strchr(reference, '@');
    if (*ret_digest != NULL)
        *(*ret_digest)++ = '\0';
    char *last = strrchr(reference, '/');
    char *colon = strchr(last != NULL ? last : reference, ':');
    if (colon != NULL) {
        *colon = '\0';
        *ret_tag = colon + 1;
    }
}

const char *model_image_problem(const char *text)
{
    if (strpbrk(text, " \t\r\n") != NULL)
        return "it must not contain whitespace";
    if (strstr(text, "://") != NULL)
        return "it must not start with http:// or https://";
    char *reference = mem_strdup(text), *tag, *digest;
    split(reference, &tag, &digest);
    const char *problem = name_problem(reference);
    if (problem == NULL && tag != NULL)
        problem = tag_problem(tag);
    if (problem == NULL && digest != NULL)
        problem = digest_problem(digest);
    mem_free(reference);
    return problem;
}

bool model_image_has_mutable_tag(const char *image)
{
    char *reference = mem_strdup(image), *tag, *digest;
    split(reference, &tag, &digest);
    bool is_mutable = digest == NULL && (tag == NULL || string_equal(tag, "latest"));
    mem_free(reference);
    return is_mutable;
}

json_t *model_image_id(const char *image, const char *digest)
{
    if (image[0] == '\0' || digest[0] == '\0' || string_has_prefix(image, "sha256:"))
        return json_string(digest);
    char *reference = mem_strdup(image), *tag, *pinned;
    split(reference, &tag, &pinned);
    const char *slash = strchr(reference, '/'), *registry = "docker.io", *path = reference;
    if (slash != NULL && is_registry(reference, (size_t)(slash - reference))) {
        reference[slash - reference] = '\0';
        registry = reference;
        path = slash + 1;
    }
    bool is_official = string_equal(registry, "docker.io") && strchr(path, '/') == NULL;
    json_t *id = json_sprintf("%s/%s%s@%s", registry, is_official ? "library/" : "", path, digest);
    mem_free(reference);
    return id;
}
