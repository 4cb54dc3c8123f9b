/* Finds the assignments of pods. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "model/pod/mirror.h"
#include "shoal/finished.h"
#include "src/api/changes/changes.h"
#include "src/api/lookup/lookup.h"

const char *pods_uid(const struct wire_assignment *assignment, enum model_kind kind,
                     char text[static MODEL_UID_TEXT_BYTES])
{
    if (assignment->separate_uid.size_bytes == sizeof(assignment->pod_uid))
        return model_uid_format(assignment->separate_uid.data, text);
    return model_uid_format(model_kind_info(kind)->standalone ? assignment->slot.workload_uid
                                                              : assignment->pod_uid,
                            text);
}

struct store_assignment_cursor pods_cursor_at(const struct wire_assignment *assignment)
{
    struct store_assignment_cursor at = {.ordinal = assignment->slot.ordinal,
                                         .node = assignment->node};
    ARRAY_COPY(at.workload_uid, assignment->slot.workload_uid);
    ARRAY_COPY(at.pod_uid, assignment->pod_uid);
    return at;
}

bool pods_exist_of(const struct api *api, const uint8_t workload_uid[static 16])
{
    STORE_BRIEFS_FOREACH (brief, core_store(api->host.core), .workload_uid = workload_uid)
        return true;
    return false;
}

const char *pods_ordinal_of(const char *name)
{
    const char *dash = strrchr(name, '-');
    return dash != NULL && dash[1] != '\0' && dash[1 + strspn(dash + 1, "0123456789")] == '\0'
               ? dash + 1
               : NULL;
}

/* Returns true if several assignments have this name. Unless it has a random part, it is that of a
 * standalone Pod or of a StatefulSet's pod, and gives their slots. */
static bool is_ambiguous(const struct api *api, const char *namespace_name, const char *name)
{
    const struct store *store = core_store(api->host.core);
    const char *ordinal = pods_ordinal_of(name);
    size_t count = store_count_pods_named(store, namespace_name, name, strlen(name), 0);
    if (ordinal != NULL)
        count += store_count_pods_named(store, namespace_name, name, (size_t)(ordinal - 1 - name),
                                        (uint32_t)strtoul(ordinal, NULL, 10));
    return count > 1;
}

struct assignment_search {
    const struct core *core;
    const char *name;
    const char *uid; /* "" for any. */
    bool found;
    struct wire_assignment *assignment;
};

static bool match_assignment(void *context, const struct wire_assignment *assignment)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct assignment_search *search = context;
    if (!bytes_equal_string(assignment->pod_name, search->name) ||
        core_pod_is_deleted(search->core, assignment) ||
        (search->uid[0] != '\0' &&
         !string_equal(model_uid_format(assignment->pod_uid, uid), search->uid)))
        return true;
    if (!search->found || assignment->ready)
        *search->assignment = *assignment;
    search->found = true;
    return !assignment->ready;
}

bool pods_in_slot(struct api *api, const struct wire_slot *slot, const char *name,
                  struct wire_assignment *ret_assignment)
{
    struct assignment_search search = {
        .core = api->host.core, .name = name, .uid = "", .assignment = ret_assignment};
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(api->host.core), .slot = slot)
        if (!match_assignment(&search, assignment))
            break;
    return search.found;
}

static bool find_assignment(struct api *api, const char *namespace_name,
                            struct assignment_search search)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct wire_slot slot;
    search.core = api->host.core;
    if (!model_key_set(&key, MODEL_KIND_POD, namespace_name, search.name))
        return false;
    if (changes_pod_slot(api, model_key_format(&key, text), &slot) &&
        !is_ambiguous(api, namespace_name, search.name))
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(api->host.core), .slot = &slot)
            if (!match_assignment(&search, assignment))
                break;
    if (!search.found)
        core_each_assignment_by_name(api->host.core, namespace_name, search.name, match_assignment,
                                     &search);
    return search.found;
}

bool pods_assignment(struct api *api, const char *namespace_name, const char *name,
                     struct wire_assignment *ret_assignment)
{
    return find_assignment(
        api, namespace_name,
        (struct assignment_search){.name = name, .uid = "", .assignment = ret_assignment});
}

bool pods_is_shadowed(struct api *api, const struct model_key *workload,
                      const struct wire_assignment *assignment)
{
    const struct model_kind_info *kind = model_kind_info(workload->kind);
    char name[MODEL_NAME_CHARS_MAX + 1];
    struct wire_assignment shown;
    if (!kind->standalone && kind->name_label == NULL)
        return false;
    TEXT_FORMAT(name, "%.*s", BYTES_ARGS(assignment->pod_name));
    return is_ambiguous(api, workload->namespace_name, name) &&
           pods_assignment(api, workload->namespace_name, name, &shown) &&
           !ARRAY_EQUAL(shown.pod_uid, assignment->pod_uid);
}

bool pods_exists(struct api *api, const char *namespace_name, const char *name, const char *uid)
{
    char text[MODEL_UID_TEXT_BYTES];
    struct wire_assignment assignment;
    const struct store_object *object = NULL;
    /* Clients know a standalone Pod by the UID of its object. */
    return find_assignment(
               api, namespace_name,
               (struct assignment_search){.name = name, .uid = uid, .assignment = &assignment}) ||
           ((object = lookup_get(api->host.core, &model_kind_pod, namespace_name, name)) != NULL &&
            !model_pod_is_mirror(object->body) &&
            (uid[0] == '\0' || string_equal(model_uid_format(object->uid, text), uid)));
}
