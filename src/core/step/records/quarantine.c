/* Quarantines object versions that crashed an agent (docs/adr/0051). Each quarantine is recorded as
 * an ordinary replicated object, so peers and later agent runs learn of it without a new message
 * type. */
#include "store/quarantine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "model/object/quarantine.h"
#include "src/core/step/records/records.h"

/* Minimum lifetime of a quarantine record. Even after its version is gone, it counts toward
 * blocking the namespace. */
#define RECORD_KEEP_MS   (24 * UINT64_C(3600000))
#define TICK_INTERVAL_MS UINT64_C(3600000)

static const char *record_key(const struct wire_version *version,
                              char text[static CORE_QUARANTINE_KEY_BYTES])
{
    snprintf(text, CORE_QUARANTINE_KEY_BYTES, CORE_QUARANTINE_PREFIX "%016" PRIx64 "-%016" PRIx64,
             version->hlc, version->node);
    return text;
}

bool quarantine_is_record(const char *key)
{
    return string_has_prefix(key, CORE_QUARANTINE_PREFIX);
}

/* ---- The quarantine set */

/* Adds a quarantine, but only for an object of a known kind. Bans and quarantine records are
 * excluded, because hiding one would cancel it. */
static struct core_quarantine *add(struct quarantines *all, const char *key,
                                   const struct wire_version *version)
{
    struct model_key parsed;
    if (all->count == QUARANTINES_MAX || !model_key_parse(key, &parsed))
        return NULL;
    MEM_GROW(all->items, all->count, all->capacity);
    struct core_quarantine *item = &all->items[all->count++];
    *item = (struct core_quarantine){.version = *version};
    model_key_format(&parsed, item->key);
    (void)record_key(version, item->record_key);
    return item;
}

static bool is_current(const struct core *core, const struct core_quarantine *item)
{
    const struct store_object *object = store_raw_object(core->store, item->key);
    return object != NULL && object->version.hlc == item->version.hlc &&
           object->version.node == item->version.node;
}

static void load(struct core *core, struct quarantines *ret_all)
{
    *ret_all = (struct quarantines){.count = 0};
    for (size_t i = 0; i < core->unrecorded.count; i++) {
        const struct core_quarantine *own = &core->unrecorded.items[i];
        if (store_raw_object(core->store, own->record_key) == NULL)
            *add(ret_all, own->key, &own->version) = *own;
    }
    STORE_OBJECTS_FOREACH (record, core->store, CORE_QUARANTINE_PREFIX, .is_raw = true) {
        const char *name = record->key + strlen(CORE_QUARANTINE_PREFIX);
        struct wire_version version = {.hlc = 0};
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (strlen(name) != 33 || model_node_id_parse(name, 16, &version.hlc) != 16 ||
            model_node_id_parse(name + 17, 16, &version.node) != 16 ||
            !model_quarantine_read(record->body, key))
            continue;
        struct core_quarantine *item = add(ret_all, key, &version);
        if (item != NULL) {
            item->reporter = record->version.node;
            item->since_wall_ms = record->created_wall_ms;
        }
    }
}

static void hide(struct core *core)
{
    const struct quarantines *all = &core->quarantines;
    MEM_AUTO struct wire_version *versions = MEM_NEW_ARRAY(struct wire_version, all->count + 1);
    for (size_t i = 0; i < all->count; i++)
        versions[i] = all->items[i].version;
    store_set_quarantined(core->store, versions, all->count);
}

static void announce(struct core *core, const struct core_quarantine *item, const char *state)
{
    if (!is_current(core, item))
        return;
    effects_warn(core->effects, "%s %s", item->key, state);
    effects_notify(core->effects, EFFECT_TABLE_OBJECT, EFFECT_CHANGED, bytes_of_string(item->key),
                   (struct bytes){.data = NULL});
    records_mark_object(core, item->key);
}

void quarantine_apply(struct core *core)
{
    struct quarantines before = core->quarantines;
    load(core, &core->quarantines);
    const struct quarantines *all = &core->quarantines;
    MEM_AUTO bool *is_new = MEM_NEW_ARRAY(bool, all->count + 1);
    for (size_t i = 0; i < all->count; i++)
        is_new[i] = !store_is_quarantined(core->store, &all->items[i].version);
    hide(core);
    for (size_t i = 0; i < all->count; i++)
        if (is_new[i])
            announce(core, &all->items[i],
                     "is quarantined because it crashed an agent; edit or delete it");
    for (size_t i = 0; i < before.count; i++)
        if (!store_is_quarantined(core->store, &before.items[i].version))
            announce(core, &before.items[i], "was released from quarantine");
    mem_free(before.items);
}

/* ---- Writing records */

static bool write_record(struct core *core, const struct store_request *request)
{
    struct store_change change;
    struct error error = ERROR_INIT;
    if (store_write(core->store, core->now, request, &change, &error) < 0) {
        effects_warn(core->effects, "cannot write %s: %s", request->key, error.message);
        return false;
    }
    record_changed(core, &change);
    return true;
}

/* Creates a quarantine record. Nodes that crash at the same time create identical records. */
static bool create_record(struct core *core, const char *key, const struct wire_version *version)
{
    char text[CORE_QUARANTINE_KEY_BYTES];
    struct store_request request = {
        .verb = STORE_CREATE, .key = record_key(version, text), .no_client = true};
    if (store_raw_object(core->store, text) != NULL)
        return true;
    uint64_t seed = store_last_deletion(core->store, text);
    for (size_t i = 0; i < sizeof(request.new_uid); i++)
        request.new_uid[i] = (uint8_t)hash64_string(text, hash64_pair(seed, i));
    buf_auto_t body = BUF_INIT;
    model_quarantine_write(key, &body);
    request.body = bytes_of_buf(&body);
    return body.size_bytes > 0 && write_record(core, &request);
}

void core_restore_culprit(struct core *core, const struct trail_subject *culprit)
{
    const struct wire_version version = {.hlc = culprit->hlc, .node = culprit->node};
    struct core_quarantine *item = add(&core->unrecorded, culprit->key, &version);
    if (item == NULL)
        return;
    item->reporter = core->node;
    item->since_wall_ms = core->now.wall_ms;
}

/* Writes quarantine records for the versions that crashed this node. It runs only once the node is
 * synchronized, because the disk may hold a record that was deleted before the crash. */
static void record_culprits(struct core *core)
{
    struct quarantines *own = &core->unrecorded;
    for (size_t i = own->count; i > 0; i--) {
        const struct core_quarantine item = own->items[i - 1];
        if (create_record(core, item.key, &item.version))
            own->items[i - 1] = own->items[--own->count];
    }
    core->culprits_sequence = core->persist_sequence;
}

/* ---- Namespaces that crash agents repeatedly */

static bool is_in(const char *key, const char *namespace_name)
{
    const char *begin = strchr(key, '/') + 1;
    size_t length = strlen(namespace_name);
    return strncmp(begin, namespace_name, length) == 0 && begin[length] == '/';
}

bool core_namespace_is_blocked(const struct core *core, const char *namespace_name)
{
    size_t count = 0;
    for (size_t i = 0; i < core->quarantines.count; i++)
        count += is_in(core->quarantines.items[i].key, namespace_name);
    return namespace_name[0] != '\0' && count >= CORE_QUARANTINES_BLOCKING;
}

static bool is_in_blocked_namespace(const struct core *core, const char *key)
{
    struct model_key parsed;
    return core->quarantines.count >= CORE_QUARANTINES_BLOCKING && model_key_parse(key, &parsed) &&
           core_namespace_is_blocked(core, parsed.namespace_name);
}

bool quarantine_allows_controller(const struct core *core, const struct control_write *write)
{
    if (write->body.size_bytes == 0 || core->quarantines.count == 0)
        return true;
    if (store_quarantined_object(core->store, write->key) != NULL)
        return false;
    /* Reject new objects in a blocked namespace, or a CronJob would create another crashing object
     * on every run. */
    const struct model_kind_info *kind = model_key_kind(write->key);
    return store_raw_object(core->store, write->key) != NULL || kind == NULL || !kind->writable ||
           !is_in_blocked_namespace(core, write->key);
}

/* ---- Expiry */

static bool has_expired(const struct core *core, const struct core_quarantine *item)
{
    return item->since_wall_ms + RECORD_KEEP_MS <= core->now.wall_ms &&
           !store_holds_version(core->store, item->key, &item->version) &&
           !is_in_blocked_namespace(core, item->key) &&
           store_raw_object(core->store, item->record_key) != NULL;
}

void quarantine_tick(struct core *core)
{
    if (core->quarantines.count == 0 || !core->synced ||
        core->now.boot_ms < core->quarantine_due_boot_ms)
        return;
    core->quarantine_due_boot_ms = core->now.boot_ms + TICK_INTERVAL_MS;
    record_culprits(core);
    /* Backward, because a deletion shortens the list. */
    for (size_t i = core->quarantines.count; i > 0; i--) {
        const struct core_quarantine item = core->quarantines.items[i - 1];
        const struct store_request request = {
            .verb = STORE_DELETE, .key = item.record_key, .no_client = true};
        if (has_expired(core, &item))
            (void)write_record(core, &request);
    }
}

/* ---- Reading */

void core_each_quarantine(const struct core *core, core_quarantine_visit visit, void *context)
{
    for (size_t i = 0; i < core->quarantines.count; i++) {
        const struct core_quarantine *item = &core->quarantines.items[i];
        if (!visit(context, item, is_current(core, item)))
            return;
    }
}

bool core_is_quarantined(const struct core *core, const char *key)
{
    return store_quarantined_object(core->store, key) != NULL;
}

bool core_version_is_quarantined(const struct core *core, const struct wire_version *version)
{
    return store_is_quarantined(core->store, version);
}

bool core_has_recorded_culprits(const struct core *core)
{
    return core->unrecorded.count == 0 && core->persisted_sequence >= core->culprits_sequence;
}

bool core_is_in_safe_mode(const struct core *core)
{
    return core->config.safe_mode;
}

uint64_t core_objects_epoch(const struct core *core)
{
    return store_objects_epoch(core->store);
}

uint64_t core_hidden_count(const struct core *core)
{
    return store_hidden_count(core->store);
}

/* ---- The crash trail */

const struct trail *core_trail(const struct core *core)
{
    return store_trail(core->store);
}

void core_enter(const struct core *core, const char *key)
{
    store_enter(core->store, key);
}

void core_enter_request(const struct core *core, const char *key, wall_ms_t wall_ms)
{
    trail_enter(store_trail(core->store), key, wall_ms << 16, TRAIL_REQUEST);
}

void core_enter_newest(const struct core *core, const char *const *prefixes, wall_ms_t wall_ms)
{
    const char *key = "";
    uint64_t hlc = 0;
    for (; *prefixes != NULL; prefixes++) {
        const struct store_object *object =
            services_newest_object(core->services, core->store, *prefixes);
        if (object != NULL && object->version.hlc > hlc) {
            key = object->key;
            hlc = object->version.hlc;
        }
    }
    bool is_recent = hlc_wall_ms(hlc) + CORE_SUSPECT_AGE_MS_MAX >= wall_ms;
    store_enter(core->store, is_recent ? key : "");
}

void core_leave(const struct core *core)
{
    store_leave(core->store);
}
