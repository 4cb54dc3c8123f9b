/* Tests the WebSocket handshake and framing (RFC 6455). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "websocket/websocket.h"

START_TEST(computes_the_rfc_accept_key)
{
    char accept[WEBSOCKET_ACCEPT_CHARS + 1];
    websocket_accept("dGhlIHNhbXBsZSBub25jZQ==", accept);
    ck_assert_str_eq(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}
END_TEST

/* Reads `data` in pieces of `step` bytes and appends each message as "opcode:text;". Returns -1 if
 * the input is rejected. */
static int read_all(struct websocket_reader *reader, struct bytes data, size_t step,
                    struct buf *text)
{
    while (data.size_bytes > 0) {
        struct bytes piece = {data.data, step < data.size_bytes ? step : data.size_bytes};
        data.data += piece.size_bytes;
        data.size_bytes -= piece.size_bytes;
        struct websocket_part part;
        int result = 0;
        while ((result = websocket_read(reader, &piece, &part)) > 0) {
            if (part.first)
                buf_printf(text, "%d:", part.opcode);
            buf_append(text, part.data.data, part.data.size_bytes);
            if (part.last)
                buf_append_text(text, ";");
        }
        if (result < 0)
            return -1;
    }
    return 0;
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

START_TEST(reads_what_it_writes)
{
    static const uint8_t mask[4] = {1, 200, 3, 77};
    static const size_t sizes[] = {0, 1, 125, 126, 65535, 65536, 100000};
    for (int client = 0; client < 2; client++)
        for (size_t i = 0; i < ARRAY_LENGTH(sizes); i++) {
            struct websocket_reader *reader = calloc(1, sizeof(*reader));
            struct buf out = BUF_INIT, text = BUF_INIT, wanted = BUF_INIT;
            reader->from_client = client != 0;
            buf_append_text(&wanted, "2:h");
            for (size_t j = 0; j < sizes[i]; j++)
                buf_append_byte(&wanted, (uint8_t)('a' + j % 26));
            struct bytes body = {wanted.data + 3, sizes[i]};
            websocket_write(&out, WEBSOCKET_BINARY, bytes_of("h"), body, client ? mask : NULL);
            websocket_write(&out, WEBSOCKET_PING, bytes_of("x"), bytes_of("y"),
                            client ? mask : NULL);
            buf_append_text(&wanted, ";9:xy;");
            ck_assert_int_eq(
                read_all(reader, (struct bytes){out.data, out.size_bytes}, i % 2 ? 1 : 7000, &text),
                0);
            ck_assert_str_eq(buf_text(&text), buf_text(&wanted));
            buf_fini(&out);
            buf_fini(&text);
            buf_fini(&wanted);
            free(reader);
        }
}
END_TEST

START_TEST(control_frames_may_interleave)
{
    struct websocket_reader reader = {.from_client = false};
    struct buf text = BUF_INIT;
    static const uint8_t frames[] = {0x01, 3, 'H', 'e', 'l', 0x89, 1, '!', 0x80, 2, 'l', 'o'};
    ck_assert_int_eq(read_all(&reader, (struct bytes){frames, sizeof(frames)}, 1, &text), 0);
    ck_assert_ptr_nonnull(strstr(buf_text(&text), "9:!;"));
    ck_assert_ptr_nonnull(strstr(buf_text(&text), "lo;"));
    buf_fini(&text);
}
END_TEST

START_TEST(rejects_what_the_rfc_forbids)
{
    static const struct {
        bool from_client;
        uint8_t frame[4];
    } cases[] = {
        {true, {0x82, 1, 'a', 0}},    /* Not masked. */
        {false, {0x82, 0x81, 0, 0}},  /* Masked. */
        {false, {0xc2, 1, 'a', 0}},   /* A reserved bit. */
        {false, {0x83, 1, 'a', 0}},   /* An unknown opcode. */
        {false, {0x80, 1, 'a', 0}},   /* A continuation without a start. */
        {false, {0x09, 1, 'a', 0}},   /* A fragmented ping. */
        {false, {0x89, 126, 0, 126}}, /* An oversized ping. */
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct websocket_reader reader = {.from_client = cases[i].from_client};
        struct buf text = BUF_INIT;
        struct buf frame = BUF_INIT;
        buf_append(&frame, cases[i].frame, 4);
        buf_append(&frame, (uint8_t[8]){0}, 8);
        ck_assert_msg(read_all(&reader, (struct bytes){frame.data, frame.size_bytes}, 100, &text) ==
                          -1,
                      "case %zu", i);
        buf_fini(&text);
        buf_fini(&frame);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/websocket");
    TCase *tcase = tcase_create("websocket");
    tcase_add_test(tcase, computes_the_rfc_accept_key);
    tcase_add_test(tcase, reads_what_it_writes);
    tcase_add_test(tcase, control_frames_may_interleave);
    tcase_add_test(tcase, rejects_what_the_rfc_forbids);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
