/* s3://BUCKET/KEY is one object, and s3://BUCKET/PREFIX/ is a directory. Requests are path-style,
 * and anonymous without credentials. */
#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "repository/s3.h"
#include "src/node/source/source_internal.h"

#define TOKEN_BYTES_MAX 2000

static void sign(const struct source *source, const struct http_url *url, struct buf *headers)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    const struct s3_credentials credentials = {
        .region = source->region,
        .access_key_id = field_text(source->secret, "AWS_ACCESS_KEY_ID"),
        .secret_access_key = field_text(source->secret, "AWS_SECRET_ACCESS_KEY"),
        .session_token = field_text(source->secret, "AWS_SESSION_TOKEN")};
    const struct s3_signed_request request = {.method = "GET",
                                              .authority = http_url_authority(url, authority),
                                              .target = url->target,
                                              .now = time(NULL)};
    if (credentials.access_key_id[0] != '\0')
        s3_sign(&credentials, &request, headers);
}

static int add_object(void *context, const struct storage_entry *entry, struct error *error)
{
    const size_t length = strlen(entry->name);
    /* Consoles create an empty object to show a directory. */
    if (entry->size_bytes == 0 && (length == 0 || entry->name[length - 1] == '/'))
        return 0;
    char etag[SOURCE_ETAG_BYTES + 2];
    struct source_file file = {.size_bytes = (int64_t)min_u64(entry->size_bytes, INT64_MAX)};
    s3_element_text(entry->xml, "ETag", etag, sizeof(etag));
    source_parse_etag(etag, file.etag);
    return source_add_file(context, entry->name, &file, error);
}

static int list_objects(struct source *source, const char *prefix, struct error *error)
{
    const struct storage_listing listing = {.visit = add_object, .context = source};
    buf_auto_t token = {.limit_bytes = TOKEN_BYTES_MAX};
    for (size_t i = 0; i < SOURCE_PAGES_MAX; i++) {
        buf_auto_t url = BUF_INIT, page = BUF_INIT;
        buf_printf(&url, "%s?", buf_text(&source->base));
        s3_append_list_query(&url, prefix, true, &token);
        if (source_read_page(source, buf_text(&url), &page, NULL, error) < 0 ||
            s3_parse_listing(bytes_of_buf(&page), prefix, &listing, &token, error) < 0)
            return error_prefix(error, "cannot list the bucket");
        if (token.size_bytes == 0)
            return 0;
    }
    return error_set(error, ERROR_LIMIT, "the listing of the bucket does not end");
}

static int list_in_region(struct source *source, const char *location, const char *region,
                          struct error *error)
{
    buf_auto_t endpoint = BUF_INIT;
    const size_t bucket_chars = strcspn(location, "/");
    const char *key = location + bucket_chars + (location[bucket_chars] == '/');
    const bool is_directory = key[0] == '\0' || key[strlen(key) - 1] == '/';
    percent_append(&endpoint, "https://s3.", region);
    if (bucket_chars == 0 || strlen(region) >= sizeof(source->region) ||
        endpoint.size_bytes != strlen("https://s3.") + strlen(region))
        return error_set(error, ERROR_INVALID, "the bucket or the region is not valid");
    buf_append_text(&endpoint, ".amazonaws.com");
    source->authorize = sign;
    memcpy(source->region, region, strlen(region) + 1);
    if (source_set_endpoint(source, buf_text(&endpoint), error) < 0)
        return -1;
    buf_append_byte(&source->base, '/');
    percent_escape_except(&source->base, (struct bytes){(const uint8_t *)location, bucket_chars},
                          "");
    if (is_directory && list_objects(source, key, error) < 0)
        return -1;
    buf_append_byte(&source->base, '/');
    percent_escape_except(&source->base, bytes_of_string(key), "/");
    return is_directory ? 0 : source_add_only_file(source, location, error);
}

/* S3 rejects a request for the wrong region, and names the right one. */
int source_list_s3(struct source *source, const char *location, struct error *error)
{
    const char *given = field_text(source->options->attributes, "region");
    const char *named = source->lanes[0].region;
    if (list_in_region(source, location, given[0] != '\0' ? given : "us-east-1", error) == 0)
        return 0;
    if (source->count > 0 || named[0] == '\0' || string_equal(named, source->region))
        return -1;
    return list_in_region(source, location, named, error) < 0
               ? error_prefix(error, "region %s", source->region)
               : 0;
}
