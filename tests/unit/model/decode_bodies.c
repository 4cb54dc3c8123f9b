/*
 * The decoder side of protobuf_differential.py. Reads request bodies from standard input, each
 * after its size (four bytes, big-endian), and prints one line of JSON for each: the decoded
 * document, or the error as a string. `decode_bodies --kinds` prints the kinds that the API serves.
 * `decode_bodies --round-trip` also encodes each document as protobuf and decodes it again.
 */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/yaml_reader.h"
#include "model/kind.h"

static json_t *decode(struct bytes body)
{
    struct error error = ERROR_INIT;
    struct model_documents documents;
    json_t *json = NULL;
    if (model_is_protobuf(body))
        return model_protobuf_read(body, &json, &error) == 0 ? json : json_string(error.message);
    if (model_documents_parse(body.data, body.size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                              &error) < 0)
        return json_string(error.message);
    json = documents.count == 1 ? json_incref(documents.items[0].json) : json_null();
    model_documents_fini(&documents);
    return json;
}

/* Returns the document after a round trip through Shoal's own encoder. */
static json_t *encode_and_decode(json_t *document)
{
    struct buf body = BUF_INIT;
    json_t *json = model_protobuf_write(document, &body)
                       ? decode((struct bytes){body.data, body.size_bytes})
                       : json_string("the document cannot be encoded");
    buf_fini(&body);
    json_decref(document);
    return json;
}

static void print_kinds(void)
{
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        printf("%s %s\n", info->api_version, info->name);
        if (info->legacy_version != NULL)
            printf("%s %s\n", info->legacy_version->api_version, info->name);
    }
}

int main(int argument_count, char **arguments)
{
    uint8_t head[4];
    if (argument_count > 1 && string_equal(arguments[1], "--kinds")) {
        print_kinds();
        return 0;
    }
    while (fread(head, sizeof(head), 1, stdin) == 1) {
        size_t size_bytes =
            (size_t)head[0] << 24 | (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
        uint8_t *body = mem_alloc(1, size_bytes);
        json_t *json = decode((struct bytes){body, fread(body, 1, size_bytes, stdin)});
        if (argument_count > 1)
            json = encode_and_decode(json);
        (void)json_dumpf(json, stdout, JSON_COMPACT | JSON_ENCODE_ANY);
        putchar('\n');
        json_decref(json);
        mem_free(body);
    }
    return 0;
}
