/* The items of paged lists that clients have yet to read. The request for the first page visits
 * the whole list, so that the later pages show the same state (docs/adr/0180). */
#ifndef SHOAL_API_READ_REMAINDERS_H
#define SHOAL_API_READ_REMAINDERS_H

#include "src/api/resource/resource.h"

/* Beyond this size, about 300 pods, texts are compressed. Objects of one kind are much alike. */
#define REMAINDER_PLAIN_BYTES_MAX ((size_t)1 << 20)
/* A longer list is truncated. */
#define REMAINDER_BYTES_MAX ((size_t)32 << 20)
/* Above either limit, the remainders that were used least recently are dropped. */
#define REMAINDERS_BYTES_MAX ((size_t)64 << 20)
#define REMAINDERS_COUNT_MAX 256
/* One tenant may use a quarter of each limit. Above that, only its own remainders are dropped. */
#define REMAINDERS_SHARES 4

struct remainder_item {
    size_t cursor_offset; /* Of the cursor that precedes the item: one byte, and a string. */
    /* The object, or else its finished text. Neither if it turned out not to match. */
    struct rendered *shared;
    size_t text_offset, text_bytes;
    size_t plain_bytes; /* 0 if the text is not compressed. */
};

struct remainder {
    TAILQ_ENTRY(remainder) link;
    uint64_t tenant; /* See `access_tenant`. No other tenant can use it, and thus keep it. */
    uint64_t revision;
    struct buf query;      /* The parts of the request that determine the items. */
    struct buf data;       /* Cursors and texts. The texts of Secrets are encrypted. */
    struct buf dictionary; /* The start of the first compressed text. */
    struct ZSTD_CCtx_s *compressor;
    struct ZSTD_DCtx_s *decompressor;
    struct remainder_item *items;
    size_t count, capacity;
    size_t texts_count;  /* The items before this index have their text. */
    size_t shared_bytes; /* Counted in full, because every object may change. */
    bool is_sealed;
    bool is_complete;  /* The first page has been served. */
    bool is_truncated; /* The last item only has the cursor at which the list continues. */
    size_t users_count;
    boot_ms_t expires_boot_ms;
};

/* Starts a remainder of the list that `request` reads. The caller must release it. */
struct remainder *remainder_new(struct api_request *request, const struct model_kind_info *kind,
                                uint64_t revision);
/* Adds an item, whose text follows later. Returns false if that has truncated the remainder. */
bool remainder_add(struct api *api, struct remainder *remainder, const struct list_cursor *cursor);
/* Sets the text of the first item that has none. */
void remainder_add_text(struct api *api, struct remainder *remainder, struct bytes text);
/* The same from an object. Where a reference to it costs little memory, it is formatted only if its
 * page is read. */
void remainder_add_object(struct api *api, struct remainder *remainder, const struct view *view,
                          struct rendered *text);

/* Returns the remainder that has the item at the request's continue token, or NULL. The caller must
 * release it. */
struct remainder *remainder_find(struct api_request *request, const struct list_options *options,
                                 size_t *ret_index);
void remainder_cursor(const struct remainder *remainder, size_t index,
                      struct list_cursor *ret_cursor);
/* Returns false if the item can no longer be decrypted. */
bool remainder_put_text(struct api *api, struct remainder *remainder,
                        const struct remainder_item *item, const struct view *view,
                        struct buf *text);
/* The remainder stays for `keep_ms` if it is complete. It may be NULL. */
void remainder_release(struct api *api, struct remainder *remainder, uint64_t keep_ms);

void remainders_tick(struct api *api);
boot_ms_t remainders_deadline(const struct api *api);
void remainders_free(struct api *api);

#endif
