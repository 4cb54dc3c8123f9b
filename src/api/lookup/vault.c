#include "api/vault.h"

#include <inttypes.h>
#include <string.h>

#include "api/host/keys.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/reseal.h"
#include "seal/at_rest.h"
#include "shoal/data_key.h"

#define LAST_APPLIED "kubectl.kubernetes.io/last-applied-configuration"
/* The base64 digits at the start of a sealed value that hold the key's fingerprint. */
#define FINGERPRINT_DIGITS 12

/* Where a sealed value is stored, such as "secrets/default/db data password". The value can be
 * decrypted only there. */
struct location {
    const struct api_host *host;
    const char *key; /* The object's store key, not an encryption key. */
    const char *map, *name;
    bool encoded; /* True if the object holds the unsealed value in base64. */
};

static void format_location(const struct location *location, struct buf *text)
{
    buf_printf(text, "%s %s %s", location->key, location->map, location->name);
}

/* Erases and frees a plaintext buffer. */
static void wipe(struct buf *buf)
{
    if (buf->data != NULL)
        explicit_bzero(buf->data, buf->size_bytes);
    buf_fini(buf);
}

/* ---- Single values */

static int seal_value(const struct location *location, const char *text, struct buf *out,
                      struct error *error)
{
    struct wire_ring_key key;
    struct buf plain = BUF_INIT, sealed = BUF_INIT, name = BUF_INIT;
    if (!location->host->keys->find(location->host->context, WIRE_KEY_PURPOSE_DATA, 0, &key))
        return error_set(
            error, ERROR_UNAVAILABLE,
            "the cluster has no encryption key for Secrets yet; try again in a few seconds");
    if (location->encoded)
        base64_decode(text, &plain);
    else
        buf_append_text(&plain, text);
    for (int i = DATA_KEY_FINGERPRINT_BYTES - 1; i >= 0; i--)
        buf_append_byte(&sealed, (uint8_t)(key.fingerprint >> 8 * i));
    format_location(location, &name);
    seal_text(key.secret, buf_text(&name), bytes_of_buf(&plain), &sealed);
    buf_append_byte(out, DATA_KEY_SEALED_MARK);
    base64_encode(bytes_of_buf(&sealed), out);
    explicit_bzero(&key, sizeof(key));
    wipe(&plain);
    buf_fini(&sealed);
    buf_fini(&name);
    return 0;
}

static uint64_t fingerprint_of(struct bytes sealed)
{
    uint64_t fingerprint = 0;
    for (size_t i = 0; i < DATA_KEY_FINGERPRINT_BYTES && i < sealed.size_bytes; i++)
        fingerprint = fingerprint << 8 | sealed.data[i];
    return fingerprint;
}

/* Decrypts `sealed`, which starts with the key fingerprint. */
static int open_bytes(const struct location *location, struct bytes sealed, struct buf *plain,
                      struct error *error)
{
    struct wire_ring_key key;
    buf_auto_t name = BUF_INIT;
    if (sealed.size_bytes < DATA_KEY_FINGERPRINT_BYTES)
        return error_set(error, ERROR_CORRUPT, "the encrypted value %s is corrupt", location->name);
    const uint64_t fingerprint = fingerprint_of(sealed);
    if (!location->host->keys->find(location->host->context, WIRE_KEY_PURPOSE_DATA, fingerprint,
                                    &key))
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s is encrypted with key %016" PRIx64 ", which this node does not have",
                         location->name, fingerprint);
    sealed.data += DATA_KEY_FINGERPRINT_BYTES;
    sealed.size_bytes -= DATA_KEY_FINGERPRINT_BYTES;
    format_location(location, &name);
    bool opened = seal_text_open(key.secret, buf_text(&name), sealed, plain);
    explicit_bzero(&key, sizeof(key));
    return opened ? 0
                  : error_set(error, ERROR_CORRUPT, "the encrypted value %s is corrupt",
                              location->name);
}

static int open_value(const struct location *location, const char *text, struct buf *out,
                      struct error *error)
{
    struct buf plain = BUF_INIT, sealed = BUF_INIT;
    base64_decode(text + 1, &sealed);
    int result = open_bytes(location, bytes_of_buf(&sealed), &plain, error);
    if (result == 0 && location->encoded)
        base64_encode(bytes_of_buf(&plain), out);
    else if (result == 0)
        buf_append(out, plain.data, plain.size_bytes);
    wipe(&plain);
    buf_fini(&sealed);
    return result;
}

/* ---- Whole objects */

/* Either `seal_value` or `open_value`. */
typedef int (*convert_value)(const struct location *location, const char *text, struct buf *out,
                             struct error *error);

/* Converts the value unless it is already in the target form. Keeps the first error. */
static void convert_one(const struct location *location, json_t *map, convert_value convert,
                        struct error *error)
{
    const char *text = json_string_value(json_object_get(map, location->name));
    struct buf out = BUF_INIT;
    struct error own = ERROR_INIT;
    if (text == NULL || (text[0] == DATA_KEY_SEALED_MARK) == (convert == seal_value))
        return;
    if (convert(location, text, &out, &own) == 0)
        json_object_set_new(map, location->name, json_string(buf_text(&out)));
    else if (error->code == ERROR_NONE)
        *error = own;
    wipe(&out);
}

static int convert_all(const struct api_host *host, const char *key, json_t *object,
                       convert_value convert, struct error *error)
{
    json_t *data = json_object_get(object, "data");
    json_t *annotations = json_object_get(json_object_get(object, "metadata"), "annotations");
    struct location location = {.host = host, .key = key, .map = "data", .encoded = true};
    json_t *value = NULL;
    *error = ERROR_INIT;
    json_object_foreach(data, location.name, value)
    {
        convert_one(&location, data, convert, error);
    }
    location =
        (struct location){.host = host, .key = key, .map = "annotations", .name = LAST_APPLIED};
    convert_one(&location, annotations, convert, convert == seal_value ? error : &ERROR_INIT);
    return error->code == ERROR_NONE ? 0 : -1;
}

int vault_seal(const struct api_host *host, const char *key, struct bytes canonical,
               struct buf *sealed, struct error *error)
{
    json_t *object = model_stored_parse(canonical.data, canonical.size_bytes);
    int result = convert_all(host, key, object, seal_value, error);
    if (result == 0)
        model_json_write(object, sealed); /* The keys are still in canonical order. */
    json_decref(object);
    return result;
}

int vault_open(const struct api_host *host, const char *key, json_t *object, struct error *error)
{
    model_reseal_unmark(object);
    return convert_all(host, key, object, open_value, error);
}

bool vault_lacks_key(const struct api_host *host, struct bytes stored)
{
    struct slice_cursor cursor = {.object = slice_member(stored, "data")};
    while (slice_next_member(&cursor)) {
        char digits[FINGERPRINT_DIGITS + 1] = "";
        buf_auto_t start = BUF_INIT;
        struct wire_ring_key key;
        /* A stored body is canonical, so no white space precedes a value. */
        const size_t offset = (size_t)(cursor.key.data - cursor.object.data) +
                              cursor.key.size_bytes + strlen("\":\"!");
        if (offset + FINGERPRINT_DIGITS < cursor.offset)
            memcpy(digits, cursor.object.data + offset, FINGERPRINT_DIGITS);
        base64_decode(digits, &start);
        if (!host->keys->find(host->context, WIRE_KEY_PURPOSE_DATA,
                              fingerprint_of(bytes_of_buf(&start)), &key))
            return true;
        explicit_bzero(&key, sizeof(key));
    }
    return false;
}

bool vault_may_be_sealed(struct bytes text)
{
    static const char start[] = {':', '"', DATA_KEY_SEALED_MARK};
    return memmem(text.data, text.size_bytes, start, sizeof(start)) != NULL;
}
