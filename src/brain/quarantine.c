/* Quarantines object versions that crashed an agent (docs/adr/0051). Each has a record, an ordinary
 * replicated object, so peers and later runs of this agent learn of it without a new message
 * type. */
#include "store/quarantine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "brain_internal.h"
#include "spec/quarantine.h"

/* A record outlives its version by this long, because it counts toward blocking the namespace. */
#define RECORD_KEEP_MS (24 * UINT64_C(3600000))
#define TEND_EVERY_MS  UINT64_C(3600000)

static const char *record_key(const struct wire_version *version,
                              char text[static BRAIN_QUARANTINE_KEY_BYTES])
{
    (void)snprintf(text, BRAIN_QUARANTINE_KEY_BYTES,
                   BRAIN_QUARANTINE_PREFIX "%016" PRIx64 "-%016" PRIx64, version->hlc,
                   version->node);
    return text;
}

static bool parse_hex(const char *text, uint64_t *ret_value)
{
    static const char digits[] = "0123456789abcdef";
    *ret_value = 0;
    for (size_t i = 0; i < 16; i++) {
        const char *digit = text[i] != '\0' ? strchr(digits, text[i]) : NULL;
        if (digit == NULL)
            return false;
        *ret_value = *ret_value << 4 | (uint64_t)(digit - digits);
    }
    return true;
}

bool quarantine_is_record(const char *key)
{
    return strncmp(key, BRAIN_QUARANTINE_PREFIX, strlen(BRAIN_QUARANTINE_PREFIX)) == 0;
}

/* ---- the quarantine set */

/* Only objects of a known kind can be quarantined. Hiding a ban or a quarantine record would lift
 * it. */
static struct brain_quarantine *add(struct quarantines *all, const char *key,
                                    const struct wire_version *version)
{
    struct spec_key parsed;
    if (all->count == QUARANTINES_MAX || !spec_key_parse(key, &parsed))
        return NULL;
    MEM_GROW(all->items, all->count, all->capacity);
    struct brain_quarantine *item = &all->items[all->count++];
    *item = (struct brain_quarantine){.version = *version};
    (void)spec_key_format(&parsed, item->key);
    (void)record_key(version, item->record_key);
    return item;
}

static bool add_record(void *context, const struct store_object *record)
{
    const char *name = record->key + strlen(BRAIN_QUARANTINE_PREFIX);
    struct wire_version version = {.hlc = 0};
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    if (strlen(name) != 33 || !parse_hex(name, &version.hlc) ||
        !parse_hex(name + 17, &version.node) || !spec_quarantine_read(record->body, key))
        return true;
    struct brain_quarantine *item = add(context, key, &version);
    if (item != NULL) {
        item->reporter = record->version.node;
        item->since_wall_ms = record->created_wall_ms;
    }
    return true;
}

static bool is_current(const struct brain *brain, const struct brain_quarantine *item)
{
    const struct store_object *object = store_raw_object(brain->store, item->key);
    return object != NULL && object->version.hlc == item->version.hlc &&
           object->version.node == item->version.node;
}

static void load(struct brain *brain, struct quarantines *ret_all)
{
    *ret_all = (struct quarantines){.count = 0};
    for (size_t i = 0; i < brain->unrecorded.count; i++) {
        const struct brain_quarantine *own = &brain->unrecorded.items[i];
        if (store_raw_object(brain->store, own->record_key) == NULL)
            *add(ret_all, own->key, &own->version) = *own;
    }
    store_each_raw_object_after(brain->store, BRAIN_QUARANTINE_PREFIX, "", add_record, ret_all);
}

static void hide(struct brain *brain)
{
    const struct quarantines *all = &brain->quarantines;
    struct wire_version *versions = MEM_NEW_ARRAY(struct wire_version, all->count + 1);
    for (size_t i = 0; i < all->count; i++)
        versions[i] = all->items[i].version;
    store_set_quarantined(brain->store, versions, all->count);
    mem_free(versions);
}

static void announce(struct brain *brain, const struct brain_quarantine *item, const char *state)
{
    if (!is_current(brain, item))
        return;
    effects_trace(brain->effects, "%s %s", item->key, state);
    effects_notify(brain->effects, EFFECT_TABLE_OBJECT, EFFECT_CHANGED,
                   (struct bytes){(const uint8_t *)item->key, strlen(item->key)},
                   (struct bytes){.data = NULL});
    records_mark_object(brain, item->key);
}

void quarantine_apply(struct brain *brain)
{
    struct quarantines before = brain->quarantines;
    load(brain, &brain->quarantines);
    const struct quarantines *all = &brain->quarantines;
    bool *is_new = MEM_NEW_ARRAY(bool, all->count + 1);
    for (size_t i = 0; i < all->count; i++)
        is_new[i] = !store_is_quarantined(brain->store, &all->items[i].version);
    hide(brain);
    for (size_t i = 0; i < all->count; i++)
        if (is_new[i])
            announce(brain, &all->items[i],
                     "is quarantined because it crashed an agent; edit or delete it");
    for (size_t i = 0; i < before.count; i++)
        if (!store_is_quarantined(brain->store, &before.items[i].version))
            announce(brain, &before.items[i], "was released from quarantine");
    mem_free(is_new);
    mem_free(before.items);
}

/* ---- writing records */

static bool write_record(struct brain *brain, const struct store_request *request)
{
    struct store_change change;
    struct error error = ERROR_INIT;
    if (store_write(brain->store, brain->now, request, &change, &error) < 0) {
        effects_trace(brain->effects, "cannot write %s: %s", request->key, error.message);
        return false;
    }
    record_changed(brain, &change);
    return true;
}

/* Nodes that crash at the same time create the same record. */
static bool create_record(struct brain *brain, const char *key, const struct wire_version *version)
{
    char text[BRAIN_QUARANTINE_KEY_BYTES];
    struct store_request request = {
        .verb = STORE_CREATE, .key = record_key(version, text), .no_client = true};
    if (store_raw_object(brain->store, text) != NULL)
        return true;
    uint64_t seed = store_last_deletion(brain->store, text);
    for (size_t i = 0; i < sizeof(request.new_uid); i++)
        request.new_uid[i] = (uint8_t)hash64(text, strlen(text), hash64_pair(seed, i));
    struct buf body = BUF_INIT;
    spec_quarantine_write(key, &body);
    request.body = (struct bytes){body.data, body.size_bytes};
    bool written = body.size_bytes > 0 && write_record(brain, &request);
    buf_fini(&body);
    return written;
}

void brain_restore_culprit(struct brain *brain, const struct trail_subject *culprit)
{
    const struct wire_version version = {.hlc = culprit->hlc, .node = culprit->node};
    struct brain_quarantine *item = add(&brain->unrecorded, culprit->key, &version);
    if (item == NULL)
        return;
    item->reporter = brain->node;
    item->since_wall_ms = brain->now.wall_ms;
}

/* Runs only once the node is synchronized, because it may have crashed on the release of a record
 * that its disk still holds. */
static void record_culprits(struct brain *brain)
{
    struct quarantines *own = &brain->unrecorded;
    for (size_t i = own->count; i > 0; i--) {
        const struct brain_quarantine item = own->items[i - 1];
        if (create_record(brain, item.key, &item.version))
            own->items[i - 1] = own->items[--own->count];
    }
    brain->culprits_sequence = brain->persist_sequence;
}

/* ---- namespaces that crash agents repeatedly */

static bool is_in(const char *key, const char *namespace_name)
{
    const char *begin = strchr(key, '/') + 1;
    size_t length = strlen(namespace_name);
    return strncmp(begin, namespace_name, length) == 0 && begin[length] == '/';
}

bool brain_namespace_is_blocked(const struct brain *brain, const char *namespace_name)
{
    size_t count = 0;
    for (size_t i = 0; i < brain->quarantines.count; i++)
        count += is_in(brain->quarantines.items[i].key, namespace_name);
    return namespace_name[0] != '\0' && count >= BRAIN_QUARANTINES_BLOCKING;
}

static bool is_in_blocked_namespace(const struct brain *brain, const char *key)
{
    struct spec_key parsed;
    return brain->quarantines.count >= BRAIN_QUARANTINES_BLOCKING && spec_key_parse(key, &parsed) &&
           brain_namespace_is_blocked(brain, parsed.namespace_name);
}

bool quarantine_allows_controller(const struct brain *brain, const struct control_write *write)
{
    if (write->body.size_bytes == 0 || brain->quarantines.count == 0)
        return true;
    if (store_quarantined_object(brain->store, write->key) != NULL)
        return false;
    /* A CronJob would otherwise create a new culprit on every run. */
    return store_raw_object(brain->store, write->key) != NULL ||
           !spec_key_kind(write->key)->writable || !is_in_blocked_namespace(brain, write->key);
}

/* ---- expiry */

static bool has_expired(const struct brain *brain, const struct brain_quarantine *item)
{
    return item->since_wall_ms + RECORD_KEEP_MS <= brain->now.wall_ms &&
           !store_holds_version(brain->store, item->key, &item->version) &&
           !is_in_blocked_namespace(brain, item->key) &&
           store_raw_object(brain->store, item->record_key) != NULL;
}

void quarantine_tend(struct brain *brain)
{
    if (brain->quarantines.count == 0 || !brain->synced ||
        brain->now.boot_ms < brain->quarantine_due_boot_ms)
        return;
    brain->quarantine_due_boot_ms = brain->now.boot_ms + TEND_EVERY_MS;
    record_culprits(brain);
    /* Backward, because a deletion shortens the list. */
    for (size_t i = brain->quarantines.count; i > 0; i--) {
        const struct brain_quarantine item = brain->quarantines.items[i - 1];
        const struct store_request request = {
            .verb = STORE_DELETE, .key = item.record_key, .no_client = true};
        if (has_expired(brain, &item))
            (void)write_record(brain, &request);
    }
}

/* ---- reading */

void brain_each_quarantine(const struct brain *brain, brain_quarantine_visit visit, void *context)
{
    for (size_t i = 0; i < brain->quarantines.count; i++) {
        const struct brain_quarantine *item = &brain->quarantines.items[i];
        if (!visit(context, item, is_current(brain, item)))
            return;
    }
}

bool brain_is_quarantined(const struct brain *brain, const char *key)
{
    return store_quarantined_object(brain->store, key) != NULL;
}

bool brain_version_is_quarantined(const struct brain *brain, const struct wire_version *version)
{
    return store_is_quarantined(brain->store, version);
}

bool brain_has_recorded_culprits(const struct brain *brain)
{
    return brain->unrecorded.count == 0 && brain->persisted_sequence >= brain->culprits_sequence;
}

bool brain_is_in_safe_mode(const struct brain *brain)
{
    return brain->config.safe_mode;
}

uint64_t brain_hidden_count(const struct brain *brain)
{
    return store_hidden_count(brain->store);
}

/* ---- the crash trail */

const struct trail *brain_trail(const struct brain *brain)
{
    return store_trail(brain->store);
}

void brain_enter(const struct brain *brain, const char *key)
{
    store_enter(brain->store, key);
}

void brain_enter_request(const struct brain *brain, const char *key, wall_ms_t wall_ms)
{
    trail_enter(store_trail(brain->store), key, wall_ms << 16, TRAIL_REQUEST);
}

struct newest {
    const struct store_object *object;
    uint64_t hlc;
};

static bool note_newest(void *context, const struct store_object *object)
{
    struct newest *newest = context;
    if (object->version.hlc > newest->hlc)
        *newest = (struct newest){.object = object, .hlc = object->version.hlc};
    return true;
}

void brain_enter_newest(const struct brain *brain, const char *const *prefixes, wall_ms_t wall_ms)
{
    struct newest newest = {.object = NULL};
    for (; *prefixes != NULL; prefixes++)
        store_each_object(brain->store, *prefixes, note_newest, &newest);
    bool is_recent = hlc_wall_ms(newest.hlc) + BRAIN_SUSPECT_AGE_MS_MAX >= wall_ms;
    store_enter(brain->store, newest.object != NULL && is_recent ? newest.object->key : "");
}

void brain_leave(const struct brain *brain)
{
    store_leave(brain->store);
}
