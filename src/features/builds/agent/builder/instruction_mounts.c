/* Plans the --mount flags of a RUN instruction. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/features/builds/agent/builder/files.h"
#include "src/features/builds/agent/builder/instructions.h"

#define BIND   (1U << MOUNT_BIND)
#define CACHE  (1U << MOUNT_CACHE)
#define SECRET (1U << MOUNT_SECRET)
#define TMPFS  (1U << MOUNT_TMPFS)
#define ANY    (BIND | CACHE | SECRET | TMPFS)

/* tests/release/buildkit requires a case for every type and option. */
static const char *const types[] = {[MOUNT_BIND] = "bind",
                                    [MOUNT_CACHE] = "cache",
                                    [MOUNT_SECRET] = "secret",
                                    [MOUNT_TMPFS] = "tmpfs"};
static const struct option {
    const char *word;
    const char *name; /* The same for all synonyms. */
    unsigned int types;
    bool is_boolean; /* The value is optional. */
} options[] = {
    {"type", "type", ANY, false},           {"target", "target", ANY, false},
    {"dst", "target", ANY, false},          {"destination", "target", ANY, false},
    {"source", "source", ANY, false},       {"src", "source", ANY, false},
    {"from", "from", BIND | CACHE, false},  {"id", "id", ANY, false},
    {"readonly", "ro", ANY, true},          {"ro", "ro", ANY, true},
    {"readwrite", "rw", ANY, true},         {"rw", "rw", ANY, true},
    {"sharing", "sharing", CACHE, false},   {"uid", "uid", CACHE | SECRET, false},
    {"gid", "gid", CACHE | SECRET, false},  {"mode", "mode", CACHE | SECRET, false},
    {"required", "required", SECRET, true}, {"env", "env", SECRET, false},
    {"size", "size", TMPFS, false},
};
#define OPTIONS_COUNT ARRAY_LENGTH(options)

/* ---- Syntax */

/* Splits off the next comma-separated field, which may be in double quotes (RFC 4180). */
static char *take_field(char **rest)
{
    char *end = **rest == '"' ? strchr(*rest + 1, '"') : NULL;
    if (end == NULL)
        return strsep(rest, ",");
    char *field = *rest + 1;
    *end = '\0';
    *rest = end[1] == ',' ? end + 2 : NULL;
    return field;
}

static int add_field(json_t *fields, char *value, struct error *error)
{
    const char *word = strsep(&value, "=");
    for (size_t i = 0; i < OPTIONS_COUNT; i++) {
        if (strcasecmp(options[i].word, word) != 0)
            continue;
        if (value == NULL && !options[i].is_boolean)
            return error_set(error, ERROR_INVALID, "expected %s=VALUE", word);
        json_object_set_new(fields, options[i].name, json_string(value ? value : "true"));
        return 0;
    }
    return error_set(error, ERROR_INVALID, "unknown option \"%.60s\"", word);
}

json_t *mount_fields(const char *text, struct error *error)
{
    json_t *fields = json_object();
    MEM_AUTO char *copy = mem_strdup(text);
    int result = 0;
    for (char *rest = copy; result == 0 && rest != NULL;)
        result = add_field(fields, take_field(&rest), error);
    if (result == 0)
        return fields;
    json_decref(fields);
    return NULL;
}

/* ---- Values */

struct reading {
    struct applier *applier;
    const json_t *fields;
    struct error *error;
    bool failed; /* Sticky: `error` has the first failure. */
};

/* Returns an expanded value, or "" if it is absent or reading has failed. */
static const char *read_text(struct reading *reading, const char *name)
{
    const char *text = "";
    const char *word = json_text(json_object_get(reading->fields, name));
    if (!reading->failed && scope_expand(&reading->applier->scope, word, &text, reading->error) < 0)
        reading->failed = true;
    return text;
}

static void reject(struct reading *reading, const char *name, const char *text)
{
    if (!reading->failed)
        error_set(reading->error, ERROR_INVALID, "invalid value \"%.60s\" for %s", text, name);
    reading->failed = true;
}

static bool read_boolean(struct reading *reading, const char *name, bool preset)
{
    static const char *const yes[] = {"1", "t", "T", "true", "True", "TRUE", NULL};
    static const char *const no[] = {"0", "f", "F", "false", "False", "FALSE", NULL};
    const char *text = read_text(reading, name);
    if (text[0] != '\0' && !string_in_list(text, yes) && !string_in_list(text, no))
        reject(reading, name, text);
    return text[0] == '\0' ? preset : string_in_list(text, yes);
}

static uint32_t read_number(struct reading *reading, const char *name, int base, uint32_t preset)
{
    char *end = NULL;
    const char *text = read_text(reading, name);
    unsigned long long number = strtoull(text, &end, base);
    if (text[0] != '\0' && (!is_digit(text[0]) || *end != '\0' || number >= UINT32_MAX))
        reject(reading, name, text);
    return text[0] == '\0' ? preset : (uint32_t)number;
}

/* Reads a size such as 64m, 1.5G or 10MiB. All units are powers of 1024. */
static uint64_t read_size(struct reading *reading, const char *name)
{
    static const char units[] = "kmgt";
    char *end = NULL;
    const char *text = read_text(reading, name);
    double size_bytes = strtod(text, &end);
    const char *unit = *end != '\0' ? strchr(units, *end | 0x20) : NULL;
    if (unit != NULL) {
        size_bytes *= (double)((uint64_t)1024 << 10 * (unit - units));
        end += 1 + ((end[1] | 0x20) == 'i');
    }
    end += (*end | 0x20) == 'b';
    if (text[0] == '\0' || (is_digit(text[0]) && *end == '\0' && size_bytes < 0x1p60))
        return (uint64_t)size_bytes;
    reject(reading, name, text);
    return 0;
}

static int read_type(struct reading *reading, enum mount_type *ret_type)
{
    const char *type = read_text(reading, "type");
    size_t found = 0;
    while (type[0] != '\0' && found < MOUNT_SCRIPT && strcasecmp(types[found], type) != 0)
        found++;
    if (found == MOUNT_SCRIPT)
        return error_set(reading->error, ERROR_UNSUPPORTED,
                         "type=%.40s is not supported; use bind, cache, secret or tmpfs", type);
    for (size_t i = 0; i < OPTIONS_COUNT; i++)
        if ((options[i].types & 1U << found) == 0 &&
            json_object_get(reading->fields, options[i].name) != NULL)
            return error_set(reading->error, ERROR_INVALID, "type=%s has no option %s",
                             types[found], options[i].name);
    *ret_type = (enum mount_type)found;
    return 0;
}

static int read_fields(struct reading *reading, struct step_mount *mount)
{
    /* All sharing modes are the same, because one build at a time uses a cache. */
    static const char *const sharings[] = {"", "shared", "private", "locked", NULL};
    if (read_type(reading, &mount->type) < 0)
        return -1;
    bool is_writable = read_boolean(reading, "rw", (1U << mount->type & (CACHE | TMPFS)) != 0);
    const char *sharing = read_text(reading, "sharing");
    if (!string_in_list(sharing, sharings))
        reject(reading, "sharing", sharing);
    mount->is_read_only = read_boolean(reading, "ro", !is_writable) || mount->type == MOUNT_SECRET;
    mount->is_required = read_boolean(reading, "required", false);
    mount->target = read_text(reading, "target");
    mount->source = read_text(reading, "source");
    mount->id = read_text(reading, "id");
    if (json_object_get(reading->fields, "env") != NULL)
        mount->variable = read_text(reading, "env");
    mount->uid = read_number(reading, "uid", 10, 0);
    mount->gid = read_number(reading, "gid", 10, 0);
    mount->mode =
        read_number(reading, "mode", 8, mount->type == MOUNT_SECRET ? 0400 : 0755) & 07777;
    mount->size_bytes = read_size(reading, "size");
    return reading->failed ? -1 : 0;
}

/* ---- Defaults */

/* The ID and the target of a secret default to each other. One that is not given is not mounted. */
static int complete_secret(struct build *build, struct step_mount *mount, struct error *error)
{
    char path[PATH_MAX];
    if ((mount->id[0] != '\0') == (mount->source[0] != '\0') &&
        (mount->id[0] != '\0' || mount->target[0] == '\0'))
        return error_set(error, ERROR_INVALID, "a secret requires either id=ID or source=ID");
    if (mount->id[0] == '\0')
        mount->id = mount->source[0] != '\0' ? mount->source : path_base(mount->target);
    if (mount->variable != NULL && mount->variable[0] == '\0')
        mount->variable = mount->id;
    if (mount->target[0] != '\0')
        return 0;
    mount->target = NULL;
    if (mount->variable != NULL)
        return 0;
    return path_format(path, "/run/secrets", path_base(mount->id), error) < 0
               ? -1
               : plan_keep(build, path, &mount->target, error);
}

static int complete(struct applier *applier, const char *from, struct step_mount *mount,
                    struct error *error)
{
    if (mount->type == MOUNT_SECRET && complete_secret(applier->scope.build, mount, error) < 0)
        return -1;
    if (mount->target == NULL)
        return 0;
    if (mount->target[0] == '\0')
        return error_set(error, ERROR_INVALID, "target=PATH is required");
    if (apply_absolute_path(applier, mount->target, &mount->target, error) < 0)
        return -1;
    if (string_equal(mount->target, "/"))
        return error_set(error, ERROR_INVALID, "the target cannot be /");
    if (mount->id[0] == '\0')
        mount->id = mount->target;
    if (mount->source[0] == '\0')
        mount->source = ".";
    return from[0] != '\0' ? apply_origin(applier, from, &mount->origin, error) : 0;
}

static int plan_mount(struct applier *applier, const char *text, struct step_mount *mount,
                      struct error *error)
{
    json_auto_t *fields = mount_fields(text, error);
    struct reading reading = {.applier = applier, .fields = fields, .error = error};
    int result = fields == NULL || read_fields(&reading, mount) < 0
                     ? -1
                     : complete(applier, json_text(json_object_get(fields, "from")), mount, error);
    return result < 0 ? error_prefix(error, "--mount") : 0;
}

/* Makes a heredoc that starts with "#!" available as a file, under the path that BuildKit uses. */
static int plan_script(struct build *build, const struct dockerfile_heredoc *heredoc,
                       struct step_mount *mount, struct error *error)
{
    char path[PATH_MAX];
    *mount = (struct step_mount){
        .type = MOUNT_SCRIPT, .source = heredoc->text, .mode = 0755, .is_read_only = true};
    return path_format(path, "/dev/pipes", path_base(heredoc->name), error) < 0
               ? -1
               : plan_keep(build, path, &mount->target, error);
}

/* Puts a mount before those that are inside it. */
static int compare_targets(const void *a, const void *b)
{
    const char *first = ((const struct step_mount *)a)->target;
    const char *second = ((const struct step_mount *)b)->target;
    return strcmp(first != NULL ? first : "", second != NULL ? second : "");
}

int apply_mounts(struct applier *applier, const struct dockerfile_instruction *instruction,
                 struct step *step, struct error *error)
{
    struct build *build = applier->scope.build;
    step->mounts = arena_alloc(&build->plan, instruction->flags_count + 1, sizeof(step->mounts[0]));
    for (size_t i = 0; i < instruction->flags_count; i++)
        if (string_equal(instruction->flags[i].name, "mount") &&
            plan_mount(applier, instruction->flags[i].value, &step->mounts[step->mounts_count++],
                       error) < 0)
            return -1;
    if (instruction->is_script && plan_script(build, &instruction->heredocs[0],
                                              &step->mounts[step->mounts_count++], error) < 0)
        return -1;
    qsort(step->mounts, step->mounts_count, sizeof(step->mounts[0]), compare_targets);
    return 0;
}
