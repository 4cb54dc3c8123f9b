/* Fuzzes the parsers of backup repositories. The first byte selects one. Input that is encrypted in
 * a repository is encrypted here first, so that it gets past the authentication. */
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "repository/s3.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/key_file.h"
#include "src/node/repository/format/pack.h"
#include "src/node/repository/format/tree.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct codec codec;
static struct error error;

/* Whatever is accepted has safe names, and is accepted again after being written. */
static void fuzz_tree(struct bytes input, struct buf *scratch)
{
    static struct tree_entry entry;
    struct tree_blob tree, copy, parsed;
    struct bytes item;
    tree_blob_init(&tree);
    tree_blob_init(&copy);
    tree_blob_init(&parsed);
    buf_append_bytes(&tree.text, input);
    size_t count = tree_blob_parse(&tree) ? tree.count : 0;
    for (size_t i = 0; i < count && tree_blob_get(&tree, i, &entry); i++) {
        ASSERT(strchr(entry.name, '/') == NULL && !string_equal(entry.name, "..") &&
               tree_blob_find(&tree, entry.name) == i);
        struct json_cursor attributes = json_scan_array(entry.attributes);
        while (json_scan_next(&attributes, &item))
            (void)tree_attribute_parse(item, scratch);
        entry.attributes = (struct bytes){.data = NULL};
        entry.content = bytes_of_string("[]");
        tree_blob_add(&copy, &entry);
    }
    ASSERT(tree_blob_encode(&copy, &parsed.text) && tree_blob_parse(&parsed));
    ASSERT(parsed.count == copy.count &&
           bytes_equal(bytes_of_buf(&parsed.names), bytes_of_buf(&copy.names)));
    for (size_t i = 0; i < parsed.count; i++)
        ASSERT(tree_blob_get(&parsed, i, &entry));
    tree_blob_fini(&tree);
    tree_blob_fini(&copy);
    tree_blob_fini(&parsed);
}

static void fuzz_index(struct bytes input, struct buf *scratch)
{
    struct pack_blobs blobs = {.items = NULL};
    struct id id;
    if (pack_parse_json(input, &id, &blobs)) {
        pack_append_json(&id, &blobs, scratch);
        ASSERT(pack_parse_json(bytes_of_buf(scratch), &id, &blobs));
    }
    pack_blobs_fini(&blobs);
}

static void fuzz_pack_header(struct bytes input, struct buf *scratch)
{
    struct pack_blobs blobs = {.items = NULL};
    (void)pack_parse_header(&codec.key, input, UINT32_MAX, &blobs);
    cipher_encrypt(&codec.key, input, scratch);
    size_t header_bytes = scratch->size_bytes;
    for (size_t i = 0; i < PACK_FOOTER_BYTES; i++)
        buf_append_byte(scratch, (uint8_t)(header_bytes >> (8 * i)));
    (void)pack_parse_header(&codec.key, bytes_of_buf(scratch), UINT32_MAX, &blobs);
    pack_blobs_fini(&blobs);
}

static void fuzz_document(struct bytes input, struct buf *scratch)
{
    struct buf json;
    buf_init(&json, 1 << 20);
    cipher_encrypt(&codec.key, input, scratch);
    (void)codec_decode_document(&codec, bytes_of_buf(scratch), &json);
    buf_fini(&json);
}

static void fuzz_key_file(struct bytes input, struct buf *scratch)
{
    struct cipher_key key;
    (void)key_file_decode(input, "password", &key, &error);
}

static int visit(void *context, const struct storage_entry *entry, struct error *unused)
{
    ASSERT(strlen(entry->name) <= 1024);
    return 0;
}

static void fuzz_s3_response(struct bytes input, struct buf *scratch)
{
    char code[16];
    s3_element_text(input, "Code", code, sizeof(code));
    (void)s3_parse_listing(input, "p/", &(struct storage_listing){.visit = visit}, scratch, &error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const targets[])(struct bytes input, struct buf *scratch) = {
        fuzz_tree, fuzz_index, fuzz_pack_header, fuzz_document, fuzz_key_file, fuzz_s3_response};
    struct buf scratch = BUF_INIT;
    if (codec.compressor == NULL)
        codec_init(&codec);
    if (size > 0)
        targets[data[0] % ARRAY_LENGTH(targets)]((struct bytes){data + 1, size - 1}, &scratch);
    buf_fini(&scratch);
    return 0;
}
