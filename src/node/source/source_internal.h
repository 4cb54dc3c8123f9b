#ifndef SHOAL_SOURCE_INTERNAL_H
#define SHOAL_SOURCE_INTERNAL_H

#include "base/buf.h"
#include "http/client.h"
#include "source/download.h"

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
    bool has_md5_etags;
    /* Maps each path to {"size", "algorithm", "checksum"}. A size of -1 is not known yet. */
    json_t *files;
    uint64_t size_bytes;
};

/* The algorithms of checksums, as OpenSSL names them. SOURCE_GIT_BLOB also covers the size. */
#define SOURCE_SHA256   "SHA256"
#define SOURCE_GIT_BLOB "SHA1"
#define SOURCE_MD5      "MD5"

/* ---- listing.c */
/* Adds a file unless "include" excludes it. `checksum` is in hex, or "" if there is none. */
int source_add_file(struct source *source, const char *path, int64_t size_bytes,
                    const char *algorithm, const char *checksum, struct error *error);
/* Makes the source the one file at `source->base`, which is named like the end of `path`. */
int source_add_only_file(struct source *source, const char *path, struct error *error);
/* Fails if there is no file, or if one path is both a file and a directory. */
int source_check_files(const struct source *source, struct error *error);

/* ---- request.c */
/* Sends a GET and follows redirects. Fails unless the status is 200 or 206. */
int source_get(const struct source *source, const char *url, uint64_t offset_bytes,
               struct http_exchange **ret_exchange, struct error *error);
/* Returns true, after a pause, if a request that has failed should be repeated. */
bool source_retries(const struct error *error, unsigned int *failures_count);
/* Reads a page of a listing, with retries. Unless `next` is NULL, it receives the URL of the next
 * page from the Link header, or is cleared. */
int source_read_page(const struct source *source, const char *url, struct buf *page,
                     struct buf *next, struct error *error);
#define SOURCE_PAGES_MAX 10000
/* Sets `origin` and `base` to the attribute "endpoint", or else to `otherwise`. */
int source_set_endpoint(struct source *source, const char *otherwise, struct error *error);

/* ---- Each of these sets up `source` for the part of the URL after the scheme, and adds its files.
 */
int source_list_s3(struct source *source, const char *location, struct error *error);
int source_list_hub(struct source *source, const char *location, struct error *error);

#endif
