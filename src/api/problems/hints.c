/* Fills in the templates of hints. Tenants choose the names and administrators paste the result, so
 * a name is used only if no shell, option parser or markup gives it a meaning. */
#include "src/api/problems/hints.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/minmax.h"

#define PLAIN_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:@"

static bool is_plain(const char *name)
{
    return name != NULL && name[0] != '\0' && name[0] != '-' &&
           name[strspn(name, PLAIN_CHARS)] == '\0';
}

/* Returns the template that says where to change the object. */
static const char *edit_phrase(const struct hint_names *names)
{
    if (names->project != NULL)
        return "in the Compose file, and run `shoal up` in its directory";
    /* The pod specs of these kinds are immutable. */
    if (names->kind != NULL && (names->kind->standalone || names->kind->runs_to_completion))
        return "in the manifest, and create the {kind} again";
    return "with `shoal edit {object}`";
}

/* Returns the template for which a placeholder stands, or NULL if it stands for a name. */
static const char *phrase_of(struct bytes placeholder, const struct hint_names *names)
{
    const bool is_namespaced = names->namespace_name != NULL && names->namespace_name[0] != '\0';
    if (bytes_equal_string(placeholder, "object"))
        return is_namespaced ? "{kind}/{name} -n {namespace}" : "{kind}/{name}";
    if (bytes_equal_string(placeholder, "service"))
        return "{name} -n {namespace}";
    return bytes_equal_string(placeholder, "edit") ? edit_phrase(names) : NULL;
}

static const char *name_of(struct bytes placeholder, const struct hint_names *names)
{
    const struct {
        const char *placeholder, *name;
    } all[] = {{"kind", names->kind != NULL ? names->kind->singular : NULL},
               {"namespace", names->namespace_name},
               {"name", names->name},
               {"pod", names->pod},
               {"container", names->container},
               {"other", names->other},
               {"project", names->project}};
    for (size_t i = 0; i < ARRAY_LENGTH(all); i++)
        if (bytes_equal_string(placeholder, all[i].placeholder))
            return all[i].name;
    UNREACHABLE();
}

/* Returns false if a name cannot be used. Phrases are nested at most two deep. */
static bool expand(const char *template, size_t size_bytes, const struct hint_names *names,
                   struct buf *text)
{
    for (size_t i = 0; i < size_bytes; i++) {
        if (template[i] != '{') {
            const size_t plain_bytes = min_u64(strcspn(template + i, "{"), size_bytes - i);
            buf_append(text, template + i, plain_bytes);
            i += plain_bytes - 1;
            continue;
        }
        const struct bytes placeholder = {(const uint8_t *)template + i + 1,
                                          strcspn(template + i + 1, "}")};
        const char *phrase = phrase_of(placeholder, names);
        if (phrase != NULL ? !expand(phrase, strlen(phrase), names, text)
                           : !is_plain(name_of(placeholder, names)))
            return false;
        if (phrase == NULL)
            buf_append_text(text, name_of(placeholder, names));
        i += placeholder.size_bytes + 1;
    }
    return true;
}

void hint_render(enum hint hint, const struct hint_names *names, struct buf *text)
{
    /* A one-off pod is not changed in the file. */
    const bool is_in_file = names->project != NULL && !names->kind->standalone;
    const char *template = is_in_file && hint_compose_template(hint) != NULL
                               ? hint_compose_template(hint)
                               : hint_template(hint);
    buf_auto_t expanded = BUF_INIT;
    size_t kept_bytes = 0;
    ASSERT(template != NULL);
    while (*template != '\0') {
        const char *end = strstr(template, ". ");
        const size_t size_bytes = end != NULL ? (size_t)(end - template) + 1 : strlen(template);
        if (!expand(template, size_bytes, names, &expanded) || expanded.size_bytes > HINT_BYTES_MAX)
            break;
        kept_bytes = expanded.size_bytes;
        template += size_bytes;
    }
    buf_append(text, expanded.data, kept_bytes);
    if (kept_bytes == 0)
        buf_append_text(text, "See the troubleshooting guide. No command is shown, because a name "
                              "is too long or is not safe to paste into a shell.");
}
