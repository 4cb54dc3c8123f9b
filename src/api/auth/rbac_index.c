#include "src/api/auth/rbac_index.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/tree.h"
#include "model/encoding/json_parser.h"
#include "shoal/quarantine.h"
#include "src/api/auth/subjects.h"

/* The limits for a namespace. They must keep a check well below a millisecond, because one change
 * can make the agent check several hundred open requests again. */
#define RBAC_ITEMS_MAX 2000
#define RBAC_BYTES_MAX ((size_t)2 << 20)
/* The limits for the cluster scope are this many times higher. */
#define RBAC_CLUSTER_FACTOR 5
/* The work of a search in a tree, and of a step to the next node. */
#define RBAC_SEEK_WORK 16
#define RBAC_STEP_WORK 2

#define RBAC_PREFIX(plural) plural ".rbac.authorization.k8s.io/"
#define RBAC_CLUSTER_ROLES  RBAC_PREFIX("clusterroles") "/"

static const char *const rbac_prefixes[] = {RBAC_PREFIX("roles"), RBAC_PREFIX("clusterroles"),
                                            RBAC_PREFIX("rolebindings"),
                                            RBAC_PREFIX("clusterrolebindings")};
#define RBAC_PREFIXES_COUNT ARRAY_LENGTH(rbac_prefixes)

/* One subject of one binding. */
struct rbac_link {
    RB_ENTRY(rbac_link) node;
    struct rbac_subject subject;
    char *name; /* The storage of `subject.name`. */
    struct rbac_entry *binding;
};

/* A role or a binding. */
struct rbac_entry {
    RB_ENTRY(rbac_entry) node;
    const char *key, *namespace_name;
    char *texts; /* The storage of both. */
    struct wire_version version;
    struct rbac_usage usage;
    /* Of a role. */
    struct rbac_role role;
    uint64_t searches_count; /* The last search that visited it. */
    /* Of a binding. */
    char *role_key;           /* NULL if the name is invalid. */
    struct rbac_entry *bound; /* The role, or NULL. Valid while `roles_version` is current. */
    uint64_t roles_version;
    struct rbac_link *links;
    size_t links_count;
};

RB_HEAD(rbac_entries, rbac_entry);
RB_HEAD(rbac_links, rbac_link);

struct rbac_index {
    struct rbac_entries stored;
    struct rbac_entries computed; /* The ClusterRoles and implicit Roles that checks have used. */
    struct rbac_links links;
    json_t *stale; /* The set of key prefixes, each of a kind and a namespace, with changes. */
    uint64_t roles_version, searches_count, work_count;
};

static int rbac_link_order(const struct rbac_link *a, const struct rbac_link *b)
{
    int order = (int)a->subject.kind - (int)b->subject.kind;
    if (order == 0)
        order = strcmp(a->subject.name, b->subject.name);
    if (order == 0)
        order = strcmp(a->binding->namespace_name, b->binding->namespace_name);
    return order != 0 ? order : strcmp(a->binding->key, b->binding->key);
}

TREE_GENERATE_BY_STRING(rbac_entries, rbac_entry, node, key)
TREE_GENERATE(rbac_links, rbac_link, node, rbac_link_order)

/* ---- Entries */

static struct rbac_entry *rbac_entry_add(struct rbac_entries *entries, const char *key)
{
    struct rbac_entry *entry = MEM_NEW(struct rbac_entry);
    const char *namespace_name = key + strcspn(key, "/") + 1;
    const size_t key_bytes = strlen(key) + 1, length = strcspn(namespace_name, "/");
    entry->texts = mem_alloc(key_bytes + length + 1, 1);
    entry->key = memcpy(entry->texts, key, key_bytes);
    entry->namespace_name = memcpy(entry->texts + key_bytes, namespace_name, length);
    (void)RB_INSERT(rbac_entries, entries, entry);
    return entry;
}

/* Returns the next entry. */
static struct rbac_entry *rbac_entry_remove(struct rbac_index *index, struct rbac_entries *entries,
                                            struct rbac_entry *entry)
{
    struct rbac_entry *next = RB_NEXT(rbac_entries, entries, entry);
    for (size_t i = 0; i < entry->links_count; i++) {
        RB_REMOVE(rbac_links, &index->links, &entry->links[i]);
        mem_free(entry->links[i].name);
    }
    RB_REMOVE(rbac_entries, entries, entry);
    index->roles_version += entry->role.rules != NULL;
    rule_set_free(entry->role.rules);
    mem_free(entry->links);
    mem_free(entry->role_key);
    mem_free(entry->texts);
    mem_free(entry);
    return next;
}

static void rbac_entries_clear(struct rbac_index *index, struct rbac_entries *entries)
{
    for (struct rbac_entry *entry = RB_MIN(rbac_entries, entries); entry != NULL;)
        entry = rbac_entry_remove(index, entries, entry);
}

static void rbac_entry_link(struct rbac_index *index, struct rbac_entry *binding,
                            enum rbac_subject_kind kind, const char *name)
{
    struct rbac_link *link = &binding->links[binding->links_count];
    *link = (struct rbac_link){.subject = {kind, name}, .binding = binding};
    if (RB_INSERT(rbac_links, &index->links, link) != NULL)
        return; /* The binding repeats the subject. */
    link->subject.name = link->name = mem_strdup(name);
    binding->links_count++;
}

static void rbac_entry_read_binding(struct rbac_index *index, struct rbac_entry *entry,
                                    const json_t *binding)
{
    const json_t *subjects = json_object_get(binding, "subjects");
    char text[MODEL_KEY_TEXT_BYTES_MAX], home[SUBJECT_HOME_BYTES];
    buf_auto_t name = BUF_INIT;
    if (rbac_role_key(binding, entry->namespace_name, text))
        entry->role_key = mem_strdup(text);
    entry->links = MEM_NEW_ARRAY(struct rbac_link, json_array_size(subjects) * 3 + 1);
    JSON_ARRAY_FOREACH (item, subjects) {
        const struct rbac_subject subject = subject_read(item, entry->namespace_name, &name);
        rbac_entry_link(index, entry, subject.kind, subject.name);
        if (subject_home(subject, home) && !string_equal(home, entry->namespace_name) &&
            !subject_is_named_by_tenant(subject, binding)) {
            rbac_entry_link(index, entry, RBAC_OUTSIDE, subject.name);
            rbac_entry_link(index, entry, RBAC_OUTSIDE, home);
        }
        if (subject_is_all_accounts(subject) && !subject_is_named_by_tenant(subject, binding))
            rbac_entry_link(index, entry, RBAC_OUTSIDE, subject.name);
    }
}

static struct rbac_usage rbac_usage_of_json(const json_t *json, size_t size_bytes)
{
    const size_t rules_count = json_array_size(json_object_get(json, "rules"));
    return (struct rbac_usage){size_bytes, rules_count > 0 ? rules_count : 1};
}

/* The rules of a ClusterRole are left to `rbac_role_find`, because they may be aggregated. */
static struct rbac_entry *rbac_entry_read(struct rbac_index *index,
                                          const struct store_object *object)
{
    struct rbac_entry *entry = rbac_entry_add(&index->stored, object->key);
    json_auto_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    entry->version = object->version;
    entry->usage = rbac_usage_of_json(json, object->body.size_bytes);
    index->work_count += object->body.size_bytes;
    if (string_has_prefix(object->key, RBAC_PREFIX("roles"))) {
        entry->role.rules = rule_set_new(json_object_get(json, "rules"));
        entry->role.power = rules_power_of(json_object_get(json, "rules"));
        index->roles_version++;
    } else if (!string_has_prefix(object->key, RBAC_CLUSTER_ROLES)) {
        rbac_entry_read_binding(index, entry, json);
    }
    return entry;
}

/* ---- Following the store */

struct rbac_sync {
    struct api *api;
    struct rbac_entry *next; /* The first entry after the objects that were visited. */
    struct rbac_usage usage;
};

static bool rbac_sync_object(struct rbac_sync *sync, const struct store_object *object)
{
    struct rbac_index *index = sync->api->rbac;
    while (sync->next != NULL && strcmp(sync->next->key, object->key) < 0)
        sync->next = rbac_entry_remove(index, &index->stored, sync->next);
    struct rbac_entry *entry = sync->next;
    if (entry == NULL || !string_equal(entry->key, object->key)) {
        entry = rbac_entry_read(index, object);
    } else if (entry->version.hlc != object->version.hlc ||
               entry->version.node != object->version.node) {
        (void)rbac_entry_remove(index, &index->stored, entry);
        entry = rbac_entry_read(index, object);
    }
    sync->usage.size_bytes += entry->usage.size_bytes;
    sync->usage.items_count += entry->usage.items_count;
    const bool fits =
        entry->namespace_name[0] == '\0' || (sync->usage.size_bytes <= RBAC_BYTES_MAX / 4 * 5 &&
                                             sync->usage.items_count <= RBAC_ITEMS_MAX / 4 * 5);
    sync->next = fits ? RB_NEXT(rbac_entries, &index->stored, entry) : entry;
    if (!fits) {
        char text[MODEL_KEY_TEXT_BYTES_MAX + 100];
        TEXT_FORMAT(text,
                    "%s and those after it have no effect: the namespace is over its RBAC limit",
                    object->key);
        sync->api->host.log(sync->api->host.context, text);
    }
    return fits;
}

/* Makes the entries of one kind and namespace match the store. */
static struct rbac_usage rbac_sync(struct api *api, const char *prefix)
{
    struct rbac_index *index = api->rbac;
    struct rbac_sync sync = {
        .api = api,
        .next = RB_NFIND(rbac_entries, &index->stored, &(struct rbac_entry){.key = prefix})};
    CORE_OBJECTS_FOREACH (object, api->host.core, prefix)
        if (!rbac_sync_object(&sync, object))
            break;
    while (sync.next != NULL && string_has_prefix(sync.next->key, prefix))
        sync.next = rbac_entry_remove(index, &index->stored, sync.next);
    return sync.usage;
}

void rbac_index_refresh(struct api *api)
{
    if (json_object_size(api->rbac->stale) == 0)
        return;
    JSON_OBJECT_FOREACH (prefix, unused, api->rbac->stale)
        (void)rbac_sync(api, prefix);
    json_object_clear(api->rbac->stale);
}

bool rbac_index_note(struct api *api, struct bytes key)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    size_t kind = 0;
    while (kind < RBAC_PREFIXES_COUNT && !bytes_have_prefix(key, rbac_prefixes[kind]))
        kind++;
    if (kind == RBAC_PREFIXES_COUNT)
        return false;
    TEXT_FORMAT(prefix, "%.*s", BYTES_ARGS(key));
    if (string_has_prefix(prefix, RBAC_CLUSTER_ROLES)) {
        clusterroles_forget(api, prefix);
        rbac_entries_clear(api->rbac, &api->rbac->computed);
        api->rbac->roles_version++;
    }
    char *end = strchr(prefix + strlen(rbac_prefixes[kind]), '/');
    if (end != NULL) {
        end[1] = '\0';
        json_object_set_new(api->rbac->stale, prefix, json_true());
    }
    return true;
}

void rbac_index_open(struct api *api)
{
    api->rbac = MEM_NEW(struct rbac_index);
    api->rbac->stale = json_object();
    api->root_workloads = json_object();
    api->rbac->roles_version = 1;
    for (size_t i = 0; i < RBAC_PREFIXES_COUNT; i++)
        CORE_OBJECTS_FOREACH (object, api->host.core, rbac_prefixes[i])
            if (!rbac_index_note(api, bytes_of_string(object->key)))
                break;
    if (!core_is_in_safe_mode(api->host.core))
        rbac_index_refresh(api);
}

void rbac_index_close(struct api *api)
{
    rbac_entries_clear(api->rbac, &api->rbac->stored);
    rbac_entries_clear(api->rbac, &api->rbac->computed);
    json_decref(api->rbac->stale);
    json_decref(api->root_workloads);
    json_decref(api->referenced);
    json_decref(api->rights);
    api->referenced = api->rights = NULL;
    mem_free(api->rbac);
}

/* ---- Limits */

struct rbac_usage rbac_usage_max(const struct model_kind_info *kind)
{
    const size_t factor = kind->namespaced ? 1 : RBAC_CLUSTER_FACTOR;
    return (struct rbac_usage){RBAC_BYTES_MAX * factor, RBAC_ITEMS_MAX * factor};
}

struct rbac_usage rbac_usage_of(struct bytes body)
{
    json_auto_t *json = model_stored_parse(body.data, body.size_bytes);
    return rbac_usage_of_json(json, body.size_bytes);
}

struct rbac_usage rbac_index_usage(struct api *api, const struct model_kind_info *kind,
                                   const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    return rbac_sync(api, model_key_prefix(kind, namespace_name, prefix));
}

uint64_t rbac_index_charge(struct api *api, uint64_t work_count)
{
    return api->rbac->work_count += work_count;
}

/* ---- Searches */

static struct rbac_entry *rbac_role_find(struct api *api, const char *key)
{
    struct rbac_index *index = api->rbac;
    struct rbac_entry probe = {.key = key};
    struct rbac_entry *entry = RB_FIND(rbac_entries, &index->computed, &probe);
    struct role role;
    index->work_count += 2 * RBAC_SEEK_WORK;
    if (entry != NULL)
        return entry;
    if (!roles_find_computed(api, key, &role))
        return string_has_prefix(key, RBAC_CLUSTER_ROLES)
                   ? NULL
                   : RB_FIND(rbac_entries, &index->stored, &probe);
    entry = rbac_entry_add(&index->computed, key);
    entry->role =
        (struct rbac_role){role.level, rule_set_new(role.rules),
                           role.level >= ACCESS_EDIT ? RULES_WRITE : rules_power_of(role.rules)};
    if (role.level == ACCESS_NOBODY && json_array_size(role.rules) == 0)
        entry->role.power = RULES_GRANT; /* Like a missing role. */
    return entry;
}

const struct rbac_role *rbac_index_cluster_role(struct api *api, const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, RBAC_CLUSTER_ROLES "%s", name);
    const struct rbac_entry *entry = rbac_role_find(api, key);
    return entry != NULL ? &entry->role : NULL;
}

static struct rbac_link *rbac_link_if_of(struct rbac_link *link, struct rbac_subject subject)
{
    return link != NULL && link->subject.kind == subject.kind &&
                   string_equal(link->subject.name, subject.name)
               ? link
               : NULL;
}

/* Returns the first link at or after a subject, a namespace and a binding's key, or NULL. */
static struct rbac_link *rbac_link_bound(struct rbac_index *index, struct rbac_subject subject,
                                         const char *namespace_name, const char *key)
{
    struct rbac_entry binding = {.key = key, .namespace_name = namespace_name};
    struct rbac_link probe = {.subject = subject, .binding = &binding};
    index->work_count += RBAC_SEEK_WORK;
    return RB_NFIND(rbac_links, &index->links, &probe);
}

/* Like `rbac_link_bound`, but only among the links of that subject. */
static struct rbac_link *rbac_link_seek(struct rbac_index *index, struct rbac_subject subject,
                                        const char *namespace_name, const char *key)
{
    return rbac_link_if_of(rbac_link_bound(index, subject, namespace_name, key), subject);
}

static struct rbac_link *rbac_link_next(struct rbac_index *index, struct rbac_link *link)
{
    index->work_count += RBAC_STEP_WORK;
    return rbac_link_if_of(RB_NEXT(rbac_links, &index->links, link), link->subject);
}

static struct rbac_entry *rbac_bound_role(struct api *api, struct rbac_entry *binding)
{
    if (binding->roles_version != api->rbac->roles_version && binding->role_key != NULL)
        binding->bound = rbac_role_find(api, binding->role_key);
    binding->roles_version = api->rbac->roles_version;
    return binding->bound;
}

bool rbac_index_any_role(struct api *api, struct rbac_subjects subjects, const char *namespace_name,
                         bool (*visit)(void *context, const struct rbac_role *role), void *context)
{
    struct rbac_index *index = api->rbac;
    rbac_index_refresh(api);
    index->searches_count++;
    for (size_t i = 0; i < subjects.count; i++) {
        const struct rbac_link *end =
            rbac_link_bound(index, subjects.items[i], namespace_name, "\xff");
        for (struct rbac_link *link = rbac_link_bound(index, subjects.items[i], namespace_name, "");
             link != end; link = RB_NEXT(rbac_links, &index->links, link)) {
            index->work_count += RBAC_STEP_WORK;
            struct rbac_entry *role = rbac_bound_role(api, link->binding);
            if (role == NULL || role->searches_count == index->searches_count)
                continue;
            role->searches_count = index->searches_count;
            if (visit(context, &role->role))
                return true;
        }
    }
    return false;
}

static void rbac_add_binding_sources(struct api *api, const struct rbac_entry *binding,
                                     json_t *keys)
{
    json_object_set_new(keys, binding->key, json_true());
    if (binding->role_key == NULL)
        return;
    if (string_has_prefix(binding->role_key, RBAC_CLUSTER_ROLES))
        clusterroles_add_sources(api, binding->role_key + strlen(RBAC_CLUSTER_ROLES), keys);
    else
        json_object_set_new(keys, binding->role_key, json_true());
}

void rbac_index_add_sources(struct api *api, struct rbac_subjects subjects,
                            const char *namespace_name, json_t *keys)
{
    struct rbac_index *index = api->rbac;
    rbac_index_refresh(api);
    for (size_t i = 0; i < subjects.count; i++)
        for (struct rbac_link *link = rbac_link_seek(index, subjects.items[i], namespace_name, "");
             link != NULL && string_equal(link->binding->namespace_name, namespace_name);
             link = rbac_link_next(index, link))
            rbac_add_binding_sources(api, link->binding, keys);
}

/* A missing role gives nothing, or deleting that of a grant would make its namespace trusted.
 * Creating a ClusterRole checks its bindings again. */
static enum rules_power rbac_bound_power(struct api *api, struct rbac_entry *binding)
{
    const struct rbac_entry *role = rbac_bound_role(api, binding);
    return role != NULL ? role->role.power : RULES_GRANT;
}

static bool rbac_is_grant(struct api *api, struct rbac_entry *binding)
{
    return binding->namespace_name[0] == '\0' && rbac_bound_power(api, binding) == RULES_GRANT;
}

static struct rbac_link *rbac_first_outside(struct api *api, const char *name)
{
    rbac_index_refresh(api);
    return rbac_link_seek(api->rbac, (struct rbac_subject){RBAC_OUTSIDE, name}, "", "");
}

const char *rbac_index_find_outside(struct api *api, const char *name)
{
    struct rbac_link *link = rbac_first_outside(api, name);
    while (link != NULL && rbac_is_grant(api, link->binding))
        link = rbac_link_next(api->rbac, link);
    return link != NULL ? link->binding->key : NULL;
}

const char *rbac_index_find_for_all_accounts(struct api *api, const char *namespace_name)
{
    struct rbac_link *link = rbac_first_outside(api, SUBJECT_ACCOUNTS);
    while (link != NULL && (rbac_is_grant(api, link->binding) ||
                            string_equal(link->binding->namespace_name, namespace_name)))
        link = rbac_link_next(api->rbac, link);
    return link != NULL ? link->binding->key : NULL;
}

void rbac_index_add_grants(struct api *api, const char *name, json_t *rules)
{
    struct role role;
    for (struct rbac_link *link = rbac_first_outside(api, name); link != NULL;
         link = rbac_link_next(api->rbac, link))
        if (rbac_is_grant(api, link->binding) &&
            roles_find_computed(api, link->binding->role_key, &role))
            JSON_ARRAY_FOREACH (rule, role.rules)
                json_array_append_new(rules, json_deep_copy(rule));
}

void rbac_index_each_writer(struct api *api, const char *namespace_name,
                            void (*visit)(void *context, struct rbac_subject subject,
                                          const char *binding),
                            void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(prefix, "%s" RBAC_PREFIX("rolebindings") "%s/",
                namespace_name[0] == '\0' ? "cluster" : "", namespace_name);
    rbac_index_refresh(api);
    for (struct rbac_entry *entry =
             RB_NFIND(rbac_entries, &api->rbac->stored, &(struct rbac_entry){.key = prefix});
         entry != NULL && string_has_prefix(entry->key, prefix);
         entry = RB_NEXT(rbac_entries, &api->rbac->stored, entry))
        for (size_t i = 0; i < entry->links_count && rbac_bound_power(api, entry) == RULES_WRITE;
             i++)
            if (entry->links[i].subject.kind != RBAC_OUTSIDE)
                visit(context, entry->links[i].subject, entry->key);
}

const char *rbac_index_next_namespace(struct api *api, struct rbac_subjects subjects,
                                      const char *after)
{
    const char *first = NULL;
    rbac_index_refresh(api);
    for (size_t i = 0; i < subjects.count; i++) {
        const struct rbac_link *link = rbac_link_seek(api->rbac, subjects.items[i], after, "\xff");
        if (link != NULL && (first == NULL || strcmp(link->binding->namespace_name, first) < 0))
            first = link->binding->namespace_name;
    }
    return first;
}
