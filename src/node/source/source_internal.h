/* The state of a download for a source volume: its files and its connections. */
#ifndef SHOAL_SOURCE_INTERNAL_H
#define SHOAL_SOURCE_INTERNAL_H

#include "http/client.h"
#include "src/node/source/channel.h"

#define SOURCE_REGION_BYTES 64
#define SOURCE_ETAG_BYTES   200

struct source_file {
    char *path;
    int64_t size_bytes;                    /* -1 until it is known. */
    char checksum[IMAGE_DIGEST_BYTES_MAX]; /* As in a listing, or "" if the file needs a tag. */
    char etag[SOURCE_ETAG_BYTES];          /* Strong and without quotes, or "". */
};

/* A lane keeps its connections to this many servers, such as the Hub and its CDN. */
#define SOURCE_SERVERS_MAX 3

struct source_lane {
    struct source *source;
    int fd;
    struct {
        struct http_url url;
        struct http_exchange *exchange;
    } servers[SOURCE_SERVERS_MAX];
    size_t servers_count;             /* Including those that were replaced. */
    char region[SOURCE_REGION_BYTES]; /* The bucket's, if an error has named it. */
    bool was_limited;                 /* The last request failed because of a rate limit. */
};

struct source {
    const struct source_options *options;
    json_t *secret; /* The decoded credentials. */
    struct http_tls *tls;
    /* The only server that gets credentials, and the function that appends their header lines. */
    struct http_url origin;
    void (*authorize)(const struct source *source, const struct http_url *url, struct buf *headers);
    /* The URL of a file is `base`, followed by its escaped path unless `is_single`. */
    struct buf base;
    bool is_single;
    char region[SOURCE_REGION_BYTES]; /* "" unless the source is in S3. */
    json_t *includes, *excludes;      /* Map each pattern to whether it has matched. */
    struct source_file *files;
    size_t count, capacity;
    atomic_uint_fast64_t resume_ms; /* No lane sends a request before this monotonic time. */
    struct source_lane lanes[IMAGE_TREE_LANES]; /* The first one reads the listing. */
};

/* ---- include_exclude_listing.c */
json_t *source_parse_patterns(const char *list);
/* Adds a copy of `file` with this path, if the patterns select it. */
int source_add_file(struct source *source, const char *path, const struct source_file *file,
                    struct error *error);
/* Makes the source the one file at `source->base`, which is named like the end of `path`. */
int source_add_only_file(struct source *source, const char *path, struct error *error);
/* Fails if there is no file, or if a pattern has matched none. */
int source_send_listing(struct source *source, struct error *error);

/* ---- resumable_file.c */
void source_file_url(const struct source *source, const struct source_file *file, struct buf *url);
void source_parse_etag(const char *text, char ret_etag[static SOURCE_ETAG_BYTES]);
/* Requests the file's first byte, to learn its size and its ETag. */
int source_probe_file(struct source *source, struct source_file *file, struct error *error);
int source_send_file(struct source_lane *lane, const struct source_file *file,
                     uint64_t offset_bytes, struct error *error);

/* ---- redirects_and_rate_limits.c */
/* Sends a GET and follows redirects. `range` is "FIRST-[LAST]" or NULL. Fails unless the status is
 * 200, or 206 or 416 for a range. The exchange is valid until the lane's next request. */
int source_get(struct source_lane *lane, const char *url, const char *range,
               struct http_exchange **ret_exchange, struct error *error);
const char *source_header(const struct http_exchange *exchange, const char *name); /* Or "". */

struct source_attempts {
    unsigned int failed_count, limited_count;
};
/* Returns true, after a pause, if a request that has failed should be repeated. */
bool source_retries(const struct source_lane *lane, const struct error *error,
                    struct source_attempts *attempts);
/* Reads a page of a listing, with retries. Unless `next` is NULL, it receives the URL of the next
 * page from the Link header, or is cleared. */
int source_read_page(struct source *source, const char *url, struct buf *page, struct buf *next,
                     struct error *error);
#define SOURCE_PAGES_MAX 10000
/* Sets `origin` and `base` to the attribute "endpoint", or else to `otherwise`. */
int source_set_endpoint(struct source *source, const char *otherwise, struct error *error);

/* ---- Each of these sets up `source` for the part of the URL after the scheme, and adds its files.
 */
int source_list_s3(struct source *source, const char *location, struct error *error);
int source_list_hub(struct source *source, const char *location, struct error *error);

#endif
