#include "src/cli/download/file_kinds.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/yaml_modern.h"

#define TEXT_START_BYTES ((size_t)4 << 10) /* Enough for the comments before a FROM. */
#define OBJECT_ID_DIGITS 40                /* The shortest one that Git accepts in "HEAD". */

/* ---- Names */

/* The code points that fold to ASCII (Unicode's CaseFolding.txt, which APFS and ext4 apply), and
 * those that HFS+ ignores (CVE-2014-9390) or ext4 did. The last byte is a range. */
static const struct {
    const char *prefix;
    unsigned char first, last;
    const char *ascii;
} foldings[] = {
    {"\xc3", 0x9f, 0x9f, "ss"},      {"\xe1\xba", 0x9e, 0x9e, "ss"},
    {"\xc5", 0xbf, 0xbf, "s"},       {"\xe2\x84", 0xaa, 0xaa, "k"},
    {"\xef\xac", 0x80, 0x80, "ff"},  {"\xef\xac", 0x81, 0x81, "fi"},
    {"\xef\xac", 0x82, 0x82, "fl"},  {"\xef\xac", 0x83, 0x83, "ffi"},
    {"\xef\xac", 0x84, 0x84, "ffl"}, {"\xef\xac", 0x85, 0x86, "st"},
    {"\xc2", 0xad, 0xad, ""},        {"\xe2\x80", 0x8b, 0x8f, ""},
    {"\xe2\x80", 0xaa, 0xae, ""},    {"\xe2\x81", 0xa0, 0xaf, ""},
    {"\xef\xb8", 0x80, 0x8f, ""},    {"\xef\xbb", 0xbf, 0xbf, ""},
};

/* Appends the folded form of the character at `at`, and returns the number of bytes it has used. */
static size_t fold_character(const char *at, struct buf *folded)
{
    for (size_t i = 0; i < ARRAY_LENGTH(foldings) && (unsigned char)*at >= 0x80; i++) {
        const size_t length = strlen(foldings[i].prefix);
        if (string_has_prefix(at, foldings[i].prefix) &&
            (unsigned char)at[length] >= foldings[i].first &&
            (unsigned char)at[length] <= foldings[i].last) {
            buf_append_text(folded, foldings[i].ascii);
            return length + 1;
        }
    }
    buf_append_byte(folded, (uint8_t)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at));
    return 1;
}

/* NTFS ignores trailing dots and spaces, and a colon starts the name of a stream (CVE-2019-1353).
 */
char *file_path_fold(const char *path)
{
    buf_auto_t folded = BUF_INIT;
    for (size_t length; *path != '\0'; path += length + (path[length] != '\0')) {
        const size_t start = folded.size_bytes, name_length = strcspn(path, "/\\:");
        length = strcspn(path, "/\\");
        for (size_t i = 0; i < name_length;)
            i += fold_character(path + i, &folded);
        while (folded.size_bytes > start + 1 && strchr(". ", folded.data[folded.size_bytes - 1]))
            folded.data[--folded.size_bytes] = '\0';
        buf_append_text(&folded, path[length] != '\0' ? "/" : "");
    }
    return mem_strdup(buf_text(&folded));
}

static const struct {
    const char *pattern;
    enum file_kind kind;
} name_patterns[] = {
    {".git", FILE_KIND_REPOSITORY},
    {"git~1", FILE_KIND_REPOSITORY}, /* Its short name on NTFS. */
    {".gitattributes", FILE_KIND_GIT_SETTINGS},
    {".gitconfig", FILE_KIND_GIT_SETTINGS},
    {".gitignore", FILE_KIND_GIT_SETTINGS},
    {".gitmodules", FILE_KIND_GIT_SETTINGS},
    {"compose.y*ml", FILE_KIND_COMPOSE},
    {"compose[.-]*.y*ml", FILE_KIND_COMPOSE},
    {"*[.-]compose.y*ml", FILE_KIND_COMPOSE},
    {"docker-compose*.y*ml", FILE_KIND_COMPOSE},
    {"dockerfile", FILE_KIND_DOCKERFILE},
    {"dockerfile[.-]*", FILE_KIND_DOCKERFILE},
    {"*.dockerfile", FILE_KIND_DOCKERFILE},
    {"*.dockerignore", FILE_KIND_DOCKERFILE},
    {"containerfile", FILE_KIND_DOCKERFILE},
    {"containerfile[.-]*", FILE_KIND_DOCKERFILE},
    {"*.containerfile", FILE_KIND_DOCKERFILE},
    {"*.containerignore", FILE_KIND_DOCKERFILE},
    {"*.env", FILE_KIND_VARIABLES},
    {".env.*", FILE_KIND_VARIABLES},
    {".shoal-*", FILE_KIND_RESERVED},
    {".wh.*", FILE_KIND_RESERVED}, /* It would make every later upload fail. */
};

/* Folding can also remove what makes a name special, as in "a:b.yaml" or ".wh.". Most file systems
 * keep the name as it is, so both spellings count. */
static bool either_matches(const char *pattern, const char *name, const char *folded)
{
    return fnmatch(pattern, name, 0) == 0 || fnmatch(pattern, folded, 0) == 0;
}

static bool name_matches(const char *pattern, const char *name)
{
    MEM_AUTO char *folded = file_path_fold(name);
    return either_matches(pattern, name, folded);
}

enum file_kind file_kind_of_name(const char *name)
{
    MEM_AUTO char *folded = file_path_fold(name);
    for (size_t i = 0; i < ARRAY_LENGTH(name_patterns); i++)
        if (either_matches(name_patterns[i].pattern, name, folded))
            return name_patterns[i].kind;
    return FILE_KIND_DATA;
}

bool file_name_is_yaml(const char *name)
{
    return name_matches("*.yaml", name) || name_matches("*.yml", name);
}

bool file_name_is_document(const char *name)
{
    return file_name_is_yaml(name) || name_matches("*.json", name);
}

/* ---- Contents. YAML can spell a key in many ways, so documents are parsed as their readers do. */

/* The settings of many programs have "include" too, but beside keys that Compose rejects. */
static bool is_compose_model(json_t *model)
{
    if (json_object_get(model, "services") != NULL)
        return true;
    JSON_OBJECT_FOREACH (key, unused, model)
        if (!STRING_IS_ONE_OF(key, "configs", "include", "models", "name", "networks", "secrets",
                              "version", "volumes") &&
            !string_has_prefix(key, "x-"))
            return false;
    return json_object_get(model, "include") != NULL;
}

json_t *file_compose_models(const char *text)
{
    static const char *const tags[] = {"!reset", "!override", NULL};
    json_t *models = json_array();
    struct model_documents documents;
    if (model_documents_parse_modern(bytes_of_string(text), &MODEL_LIMITS_DEFAULT, tags, &documents,
                                     &ERROR_INIT) < 0)
        return models;
    for (size_t i = 0; i < documents.count; i++) {
        json_t *model = documents.items[i].json;
        if (is_compose_model(model))
            json_array_append(models, model);
    }
    model_documents_fini(&documents);
    return models;
}

static bool is_manifest(struct bytes text)
{
    struct model_documents documents;
    bool has_object = false;
    if (model_documents_parse(text.data, text.size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                              &ERROR_INIT) < 0)
        return false;
    for (size_t i = 0; i < documents.count; i++)
        has_object |= json_object_get(documents.items[i].json, "apiVersion") != NULL &&
                      json_object_get(documents.items[i].json, "kind") != NULL;
    model_documents_fini(&documents);
    return has_object;
}

/* Also recognizes a file that has an error, because the user may be editing it. */
static bool has_services(char *text)
{
    json_auto_t *models = file_compose_models(text);
    if (json_array_size(models) > 0)
        return true;
    TOKENS_FOREACH (line, text, "\r\n")
        if (string_has_prefix(line, "services:"))
            return true;
    return false;
}

/* Accepts "FROM [--OPTION]... IMAGE [AS NAME]", which prose and SQL rarely start with. */
static bool is_from_instruction(char *line)
{
    const char *words[4] = {NULL};
    size_t count = 0;
    TOKENS_FOREACH (word, line, " \t") {
        if (count == ARRAY_LENGTH(words))
            return false;
        if (!string_has_prefix(word, "--"))
            words[count++] = word;
    }
    return (count == 2 || (count == 4 && STRING_IS_ONE_OF(words[2], "AS", "as"))) &&
           string_equal(words[0], "FROM");
}

static bool starts_with_from(char *text)
{
    TOKENS_FOREACH (line, text, "\r\n")
        if (line[0] != '#' && !string_has_prefix(line, "ARG "))
            return is_from_instruction(line);
    return false;
}

static enum file_kind kind_of_document(const char *name, int fd)
{
    struct stat status;
    if (fstat(fd, &status) < 0 || (uint64_t)status.st_size > MODEL_LIMITS_DEFAULT.size_bytes_max)
        return FILE_KIND_DATA;
    MEM_AUTO char *text = MEM_NEW_ARRAY(char, (size_t)status.st_size + 1);
    const ssize_t count = pread(fd, text, (size_t)status.st_size, 0);
    if (count <= 0)
        return FILE_KIND_DATA;
    const bool has_objects = is_manifest((struct bytes){(const uint8_t *)text, (size_t)count});
    if (file_name_is_yaml(name) && has_services(text))
        return FILE_KIND_COMPOSE;
    return has_objects ? FILE_KIND_MANIFEST : FILE_KIND_DATA;
}

enum file_kind file_kind_of_contents(const char *name, int fd)
{
    char text[TEXT_START_BYTES + 1] = "";
    if (file_name_is_document(name))
        return kind_of_document(name, fd);
    if (pread(fd, text, TEXT_START_BYTES, 0) <= 0)
        return FILE_KIND_DATA;
    if (name_matches("head", name) && (string_has_prefix(text, "ref:") ||
                                       strspn(text, "0123456789abcdefABCDEF") >= OBJECT_ID_DIGITS))
        return FILE_KIND_BARE_REPOSITORY;
    /* Ollama's Modelfile starts with FROM too. */
    return starts_with_from(text) && !name_matches("modelfile*", name) ? FILE_KIND_DOCKERFILE
                                                                       : FILE_KIND_DATA;
}
