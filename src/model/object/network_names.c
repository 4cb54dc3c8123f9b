#include "model/object/network_names.h"

#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/text.h"
#include "model/pod/compose_settings.h"
#include "model/types.h"

static const char *const kinds[] = {[MODEL_NETWORK_LINK] = "link:",
                                    [MODEL_NETWORK_PRIVATE] = "private:",
                                    [MODEL_NETWORK_SHARED] = "shared:"};

static bool take_part(const char **text, char ret_part[static MODEL_NETWORK_CHARS_MAX + 1])
{
    const size_t length = strspn(*text, MODEL_NETWORK_CHARS);
    if (length == 0 || length > MODEL_NETWORK_CHARS_MAX)
        return false;
    memcpy(ret_part, *text, length);
    ret_part[length] = '\0';
    *text += length;
    return true;
}

bool model_network_names_next(const char **text, struct model_network_name *ret_name)
{
    size_t kind = 0;
    while (kind < ARRAY_LENGTH(kinds) && !string_has_prefix(*text, kinds[kind]))
        kind++;
    if (kind == ARRAY_LENGTH(kinds))
        return false;
    const char *at = *text + strlen(kinds[kind]);
    if (!take_part(&at, ret_name->network) || *at++ != '=' || !take_part(&at, ret_name->name) ||
        (*at != ' ' && *at != '\0'))
        return false;
    for (char *c = ret_name->name; *c != '\0'; c++)
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    ret_name->kind = (enum model_network_kind)kind;
    *text = at + (*at == ' ');
    return true;
}

bool model_network_names_are_valid(const char *text)
{
    struct model_network_name name;
    while (model_network_names_next(&text, &name))
        continue;
    return *text == '\0';
}

void model_network_names_add(struct buf *list, const struct model_network_name *name)
{
    struct model_network_name other;
    for (const char *rest = buf_text(list); model_network_names_next(&rest, &other);)
        if (other.kind == name->kind && string_equal(other.network, name->network) &&
            strcasecmp(other.name, name->name) == 0)
            return;
    buf_printf(list, "%s%s%s=%s", list->size_bytes > 0 ? " " : "", kinds[name->kind], name->network,
               name->name);
}

/* An object's name has "-" in place of "_" and ".". */
static bool is_spelling_of(const char *name, const char *object)
{
    while (*name != '\0' && (*name == '_' || *name == '.' ? '-' : *name) == *object)
        name++, object++;
    return *name == '\0' && *object == '\0';
}

bool model_network_names_are_needed(struct bytes body)
{
    KUBE_LOCAL(service, service, body);
    const struct kube_object_meta *meta = service->metadata;
    const char *project = model_pairs_text(&meta->labels, MODEL_LABEL_COMPOSE_PROJECT);
    const char *text = model_pairs_text(&meta->annotations, MODEL_ANNOTATION_NETWORK_NAMES);
    struct model_network_name name;
    if (text[0] == '\0' || !string_has_prefix(meta->name, project))
        return false;
    while (model_network_names_next(&text, &name))
        if (is_spelling_of(name.name, meta->name))
            return false;
    return true;
}
