#include "src/api/read/remainders.h"

#include <stdio.h>
#include <string.h>
#include <zstd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "seal/at_rest.h"

#define SEAL_CONTEXT         "remainder"
#define DICTIONARY_BYTES_MAX 8192

/* ---- Limits */

static size_t bytes_held(const struct remainder *remainder)
{
    return remainder->query.size_bytes + remainder->data.size_bytes + remainder->shared_bytes +
           remainder->count * sizeof(remainder->items[0]) + remainder->dictionary.size_bytes +
           ZSTD_sizeof_CCtx(remainder->compressor) + ZSTD_sizeof_DCtx(remainder->decompressor);
}

static void free_codecs(struct remainder *remainder)
{
    ZSTD_freeCCtx(remainder->compressor);
    ZSTD_freeDCtx(remainder->decompressor);
    remainder->compressor = NULL;
    remainder->decompressor = NULL;
}

static void drop(struct api *api, struct remainder *remainder)
{
    TAILQ_REMOVE(&api->remainders, remainder, link);
    for (size_t i = 0; i < remainder->count; i++)
        rendered_release(remainder->items[i].shared);
    buf_fini(&remainder->query);
    buf_fini(&remainder->data);
    buf_fini(&remainder->dictionary);
    free_codecs(remainder);
    mem_free(remainder->items);
    mem_free(remainder);
}

/* Drops unused remainders of `tenant`, or of anybody if it is 0, until the rest is within the
 * limits. Returns false if it is not. */
static bool make_space(struct api *api, uint64_t tenant)
{
    const size_t shares = tenant != 0 ? REMAINDERS_SHARES : 1;
    for (;;) {
        struct remainder *remainder = NULL, *unused = NULL;
        size_t bytes = 0, count = 0;
        TAILQ_FOREACH (remainder, &api->remainders, link) {
            if (tenant != 0 && remainder->tenant != tenant)
                continue;
            bytes += bytes_held(remainder);
            count++;
            if (unused == NULL && remainder->users_count == 0)
                unused = remainder;
        }
        const bool fits =
            bytes <= REMAINDERS_BYTES_MAX / shares && count <= REMAINDERS_COUNT_MAX / shares;
        if (fits || unused == NULL)
            return fits;
        drop(api, unused);
    }
}

void remainder_release(struct api *api, struct remainder *remainder, uint64_t keep_ms)
{
    if (remainder == NULL)
        return;
    remainder->users_count--;
    if (remainder->users_count == 0)
        free_codecs(remainder);
    remainder->expires_boot_ms = api_now(api).boot_ms + (remainder->is_complete ? keep_ms : 0);
    TAILQ_REMOVE(&api->remainders, remainder, link);
    TAILQ_INSERT_TAIL(&api->remainders, remainder, link);
}

void remainders_tick(struct api *api)
{
    struct remainder *remainder = NULL, *next = NULL;
    for (remainder = TAILQ_FIRST(&api->remainders); remainder != NULL; remainder = next) {
        next = TAILQ_NEXT(remainder, link);
        if (remainder->users_count == 0 && remainder->expires_boot_ms <= api_now(api).boot_ms)
            drop(api, remainder);
    }
}

boot_ms_t remainders_deadline(const struct api *api)
{
    boot_ms_t deadline_boot_ms = BOOT_MS_NEVER;
    const struct remainder *remainder = NULL;
    TAILQ_FOREACH (remainder, &api->remainders, link)
        if (remainder->users_count == 0 && remainder->expires_boot_ms < deadline_boot_ms)
            deadline_boot_ms = remainder->expires_boot_ms;
    return deadline_boot_ms;
}

void remainders_free(struct api *api)
{
    while (!TAILQ_EMPTY(&api->remainders))
        drop(api, TAILQ_FIRST(&api->remainders));
}

/* ---- Writing */

/* Includes all that authorization considers, so that a token gives no access to other objects. */
static void put_query(const struct api_request *request, struct buf *query)
{
    const char *const parts[] = {
        request->path, buf_text(&request->accept), request_query(request, "labelSelector"),
        request_query(request, "fieldSelector"), request_query(request, "includeObject")};
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        buf_append_text(query, parts[i] != NULL ? parts[i] : "");
        buf_append_byte(query, 0);
    }
}

struct remainder *remainder_new(struct api_request *request, const struct model_kind_info *kind,
                                uint64_t revision)
{
    struct remainder *remainder = MEM_NEW(struct remainder);
    *remainder = (struct remainder){.tenant = access_tenant(request),
                                    .revision = revision,
                                    .query = BUF_INIT,
                                    .data = BUF_INIT,
                                    .dictionary = BUF_INIT,
                                    .is_sealed = kind->sealed,
                                    .users_count = 1};
    put_query(request, &remainder->query);
    TAILQ_INSERT_TAIL(&request->api->remainders, remainder, link);
    return remainder;
}

bool remainder_add(struct api *api, struct remainder *remainder, const struct list_cursor *cursor)
{
    MEM_GROW(remainder->items, remainder->count, remainder->capacity);
    remainder->items[remainder->count++] =
        (struct remainder_item){.cursor_offset = remainder->data.size_bytes};
    buf_append_byte(&remainder->data, (uint8_t)cursor->part);
    buf_append(&remainder->data, cursor->after, strlen(cursor->after) + 1);
    remainder->is_truncated = bytes_held(remainder) > REMAINDER_BYTES_MAX ||
                              (remainder->tenant != 0 && !make_space(api, remainder->tenant)) ||
                              !make_space(api, 0);
    return !remainder->is_truncated;
}

static bool compresses(const struct remainder *remainder)
{
    return !remainder->is_sealed && bytes_held(remainder) > REMAINDER_PLAIN_BYTES_MAX;
}

static void append_compressed(struct remainder *remainder, struct remainder_item *item,
                              struct bytes text)
{
    struct buf *dictionary = &remainder->dictionary;
    const size_t bytes_max = ZSTD_compressBound(text.size_bytes);
    MEM_AUTO uint8_t *packed = mem_alloc(1, bytes_max);
    if (remainder->compressor == NULL)
        remainder->compressor = ZSTD_createCCtx();
    ASSERT(remainder->compressor != NULL);
    if (dictionary->size_bytes == 0)
        buf_append(dictionary, text.data, min_u64(text.size_bytes, DICTIONARY_BYTES_MAX));
    const size_t size_bytes =
        ZSTD_compress_usingDict(remainder->compressor, packed, bytes_max, text.data,
                                text.size_bytes, dictionary->data, dictionary->size_bytes, 1);
    ASSERT(!ZSTD_isError(size_bytes));
    buf_append(&remainder->data, packed, size_bytes);
    item->plain_bytes = text.size_bytes;
}

void remainder_add_text(struct api *api, struct remainder *remainder, struct bytes text)
{
    ASSERT(remainder->texts_count < remainder->count);
    struct remainder_item *item = &remainder->items[remainder->texts_count++];
    item->text_offset = remainder->data.size_bytes;
    if (remainder->is_sealed && text.size_bytes > 0)
        seal_text(api->change_log_key, SEAL_CONTEXT, text, &remainder->data);
    else if (compresses(remainder) && text.size_bytes > 0)
        append_compressed(remainder, item, text);
    else
        buf_append_bytes(&remainder->data, text);
    item->text_bytes = remainder->data.size_bytes - item->text_offset;
}

void remainder_add_object(struct api *api, struct remainder *remainder, const struct view *view,
                          struct rendered *text)
{
    if (text->body.size_bytes == 0 && compresses(remainder)) {
        buf_auto_t formatted = BUF_INIT;
        (void)view_list_item(view, api, (struct presented){.text = rendered_hold(text)},
                             &formatted);
        remainder_add_text(api, remainder, bytes_of_buf(&formatted));
        return;
    }
    ASSERT(remainder->texts_count < remainder->count);
    remainder->items[remainder->texts_count++].shared = rendered_hold(text);
    remainder->shared_bytes += rendered_own_bytes(text) + text->body.size_bytes;
}

/* ---- Reading */

/* Returns `texts_count` if no item with a text follows the cursor. */
static size_t index_of(const struct remainder *remainder, const struct list_cursor *cursor)
{
    size_t index = 0;
    for (; index < remainder->texts_count; index++) {
        const uint8_t *at = remainder->data.data + remainder->items[index].cursor_offset;
        if (at[0] == cursor->part && string_equal((const char *)at + 1, cursor->after))
            break;
    }
    return index;
}

struct remainder *remainder_find(struct api_request *request, const struct list_options *options,
                                 size_t *ret_index)
{
    struct remainder *remainder = NULL;
    const uint64_t tenant = access_tenant(request);
    buf_auto_t query = BUF_INIT;
    put_query(request, &query);
    TAILQ_FOREACH (remainder, &request->api->remainders, link) {
        if (!remainder->is_complete || remainder->tenant != tenant ||
            remainder->revision != options->revision ||
            !bytes_equal(bytes_of_buf(&remainder->query), bytes_of_buf(&query)))
            continue;
        const size_t index = index_of(remainder, &options->cursor);
        if (index < remainder->texts_count) {
            *ret_index = index;
            remainder->users_count++;
            break;
        }
    }
    return remainder;
}

void remainder_cursor(const struct remainder *remainder, size_t index,
                      struct list_cursor *ret_cursor)
{
    const uint8_t *at = remainder->data.data + remainder->items[index].cursor_offset;
    ret_cursor->part = at[0];
    TEXT_COPY(ret_cursor->after, (const char *)at + 1);
}

static void put_decompressed(struct remainder *remainder, struct bytes packed, size_t plain_bytes,
                             struct buf *text)
{
    const struct buf *dictionary = &remainder->dictionary;
    MEM_AUTO uint8_t *plain = mem_alloc(1, plain_bytes);
    if (remainder->decompressor == NULL)
        remainder->decompressor = ZSTD_createDCtx();
    ASSERT(remainder->decompressor != NULL);
    const size_t size_bytes =
        ZSTD_decompress_usingDict(remainder->decompressor, plain, plain_bytes, packed.data,
                                  packed.size_bytes, dictionary->data, dictionary->size_bytes);
    ASSERT(size_bytes == plain_bytes);
    buf_append(text, plain, plain_bytes);
}

bool remainder_put_text(struct api *api, struct remainder *remainder,
                        const struct remainder_item *item, const struct view *view,
                        struct buf *text)
{
    if (item->shared != NULL)
        return view_list_item(view, api, (struct presented){.text = rendered_hold(item->shared)},
                              text);
    const struct bytes stored = {remainder->data.data + item->text_offset, item->text_bytes};
    if (remainder->is_sealed)
        return seal_text_open(api->change_log_key, SEAL_CONTEXT, stored, text);
    if (item->plain_bytes > 0)
        put_decompressed(remainder, stored, item->plain_bytes, text);
    else
        buf_append_bytes(text, stored);
    return true;
}
