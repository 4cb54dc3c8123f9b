/* Tests tokens and key sets. */
#include <check.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "jwt/jwt.h"

/* From PyJWT. Both tokens have the claims {"sub": "ann"}. */
static const char foreign_keys[] =
    "{\"keys\":[{\"kty\":\"RSA\",\"n\":\"tmuZMk-llBjUQ4tr-edD_Zpvy_swAHKNzEhNYA2x1YHBe3d26q0HPdr66"
    "gGxPvcIQVCevSHG-RrcocXAut39Qh9BgpnCcdgVdrHtBp0fVk5KSL9_Cz0OJgjP0F1ts_vgxRf1AxlkyLxrg"
    "z37UVwjWbCqw3bbiI-64h4VgqMEP846a8dEsed5zOvqWvPo6IKXb6N3alfZYpCqil06Mhj6vZz61mi6OZNTP"
    "t9xCtkABVm1qnccqDwkp5Nh3v697ibj-IF7h7iePKAznjfMKNz0vpaQ_W3Fycy9aKe-2cxubumoOIrdT6S_Z"
    "rTbgPe4PNI6Hx4vNlmxM-19uRxXpTMOaQ\",\"e\":\"AQAB\",\"kid\":\"r\"},{\"kty\":\"EC\",\"crv\":\"P-"
    "256\",\""
    "kid\":\"e\",\"x\":\"FKYj6-tCsiAnwGaSeIUPlID1JBxDC78GTRHio4PQ1Fw\",\"y\":\"bVGdPxyzgsq7PpTvob1C"
    "LvFMBJ2WVkHcsyPlLBnAgDg\"}]}";
static const char foreign_rs256[] =
    "eyJhbGciOiJSUzI1NiIsImtpZCI6InIiLCJ0eXAiOiJKV1QifQ.eyJzdWIiOiJhbm4ifQ.FUZx_PE9wfrat7"
    "YOAgMKxJKub178otP1loWdjtZOUhXSD9_z5fP636NaBmrsWzMYnbu3DmfIxYxPV5QPTkN5IIuPIyypNXWhAc"
    "4czFr-lZw9DtXtzE317VfYvuZBV2c6zwUUwaTy41EM9c64zPAtcXS9PmAW8m1OYx6MZsqNTtZyikHq4fgTaT"
    "I8l92GtJS2jT-9br-ZHUfEgxvAytLvkJRvez-XH5WFlYQT0-lxSV9dOivjzZCwir3rxXy-SVi6I9WvIBnSk_"
    "FrPVJvJ7GyvN-oIxFTmMFbclBJdbL5izvLe0B7Uxb1PpFBuPuehsJHOZeUIoRRNQ1Bksyl8RtNXw";
static const char foreign_es256[] =
    "eyJhbGciOiJFUzI1NiIsImtpZCI6ImUiLCJ0eXAiOiJKV1QifQ.eyJzdWIiOiJhbm4ifQ.lhoo-kwFRlZPx1"
    "ZhNCKIJ4K6sQNLf3nPC4eS5m5xC4AGoUt-V7_WIS8MPzXPsSSdwyoeidvJsZxrk6JRaDHneQ";

static enum jwt_verdict verify(const struct jwt_keys *keys, const char *token)
{
    json_auto_t *claims = NULL;
    const enum jwt_verdict verdict = jwt_verify(keys, token, &claims);
    ck_assert_str_eq(json_text(json_object_get(claims, "sub")), verdict == JWT_VALID ? "ann" : "");
    return verdict;
}

static struct jwt_key *derive(uint8_t fill)
{
    uint8_t seed[JWT_SEED_BYTES];
    memset(seed, fill, sizeof(seed));
    return jwt_key_derive(seed);
}

/* Frees `pair`. */
static struct jwt_key *through_pem(EVP_PKEY *pair)
{
    BIO *bio = BIO_new(BIO_s_mem());
    char *pem = NULL;
    ck_assert(PEM_write_bio_PrivateKey(bio, pair, NULL, NULL, 0, NULL, NULL) == 1);
    ck_assert(BIO_write(bio, "", 1) == 1 && BIO_get_mem_data(bio, &pem) > 0);
    struct jwt_key *key = jwt_key_read(pem);
    BIO_free(bio);
    EVP_PKEY_free(pair);
    return key;
}

START_TEST(tokens_of_another_library_verify_until_a_character_changes)
{
    struct error error = ERROR_INIT;
    struct jwt_keys keys;
    char token[512];
    json_auto_t *jwks = json_loads(foreign_keys, 0, NULL);
    ck_assert_int_eq(jwt_keys_parse(jwks, &keys, &error), 0);
    TEXT_COPY(token, _i == 0 ? foreign_rs256 : foreign_es256);
    ck_assert_int_eq(verify(&keys, token), JWT_VALID);
    for (char *at = token; *at != '\0'; at++) {
        *at ^= 1;
        ck_assert_int_ne(verify(&keys, token), JWT_VALID);
        *at ^= 1;
    }
    strcat(token, "==");
    ck_assert_int_eq(verify(&keys, token), JWT_MALFORMED);
    jwt_keys_fini(&keys);
}
END_TEST

START_TEST(a_token_verifies_with_the_published_keys)
{
    struct error error = ERROR_INIT;
    struct jwt_keys own = {{derive(0), derive(0xff), through_pem(EVP_RSA_gen(2048))}, 3};
    struct jwt_keys published, other = {{derive(1)}, 1}, again = {{derive(0)}, 1};
    json_auto_t *claims = json_pack("{s:s}", "sub", "ann");
    json_auto_t *jwks = jwt_keys_publish(&own);
    ck_assert_int_eq(jwt_keys_parse(jwks, &published, &error), 0);
    for (size_t i = 0; i < own.count; i++) {
        buf_auto_t token = BUF_INIT;
        jwt_sign(own.keys[i], claims, &token);
        ck_assert_int_eq(verify(&published, buf_text(&token)), JWT_VALID);
        ck_assert_int_eq(verify(&other, buf_text(&token)), JWT_UNKNOWN_KEY);
        ck_assert_int_eq(verify(&again, buf_text(&token)), i == 0 ? JWT_VALID : JWT_UNKNOWN_KEY);
        ck_assert_ptr_null(json_object_get(json_array_get(json_object_get(jwks, "keys"), i), "d"));
    }
    jwt_keys_fini(&own);
    jwt_keys_fini(&published);
    jwt_keys_fini(&other);
    jwt_keys_fini(&again);
}
END_TEST

/* Each is signed correctly with an ES256 key. */
static const struct {
    const char *header, *claims;
    enum jwt_verdict verdict;
} crafted[] = {
    {"{\"alg\":\"ES256\"}", "{\"sub\":\"ann\"}", JWT_VALID},
    {"{\"alg\":\"ES256\",\"x\":[{},{},{},{},{},{},{},{}]}", "{\"sub\":\"ann\"}", JWT_MALFORMED},
    {"{\"alg\":\"none\"}", "{\"sub\":\"ann\"}", JWT_MALFORMED},
    {"{\"alg\":\"HS256\"}", "{\"sub\":\"ann\"}", JWT_MALFORMED},
    {"{\"alg\":\"RS256\"}", "{\"sub\":\"ann\"}", JWT_UNKNOWN_KEY},
    {"{\"alg\":\"ES256\",\"kid\":\"other\"}", "{\"sub\":\"ann\"}", JWT_UNKNOWN_KEY},
    {"{\"alg\":\"ES256\",\"crit\":[\"b64\"]}", "{\"sub\":\"ann\"}", JWT_MALFORMED},
    {"{\"alg\":\"none\",\"alg\":\"ES256\"}", "{\"sub\":\"ann\"}", JWT_MALFORMED},
    {"{\"alg\":\"ES256\"}", "{\"sub\":\"bob\",\"sub\":\"ann\"}", JWT_MALFORMED},
    {"{\"alg\":\"ES256\"}", "{\"sub\":\"ann\\u0000x\"}", JWT_MALFORMED},
    {"{\"alg\":\"ES256\"}", "[]", JWT_MALFORMED},
    {"{\"alg\":\"ES256\"}", "", JWT_MALFORMED},
};

START_TEST(the_token_does_not_choose_how_it_is_verified)
{
    struct jwt_keys keys = {{derive(1)}, 1};
    buf_auto_t token = BUF_INIT;
    buf_auto_t signature = BUF_INIT;
    base64url_encode(bytes_of_string(crafted[_i].header), &token);
    buf_append_byte(&token, '.');
    base64url_encode(bytes_of_string(crafted[_i].claims), &token);
    jwt_key_sign(keys.keys[0], bytes_of_buf(&token), &signature);
    buf_append_byte(&token, '.');
    ck_assert_int_eq(verify(&keys, buf_text(&token)), JWT_MALFORMED);
    base64url_encode(bytes_of_buf(&signature), &token);
    ck_assert_int_eq(verify(&keys, buf_text(&token)), crafted[_i].verdict);
    jwt_keys_fini(&keys);
}
END_TEST

/* Each spoils one of the two foreign keys. */
static const struct {
    size_t index;
    const char *name, *value;
} spoiled[] = {
    {0, "e", "AQ"},
    {0, "e", "AQAAAAE"},
    {0, "e", ""},
    {0, "n", "AQAB"},
    {0, "n", ""},
    {0, "alg", "PS256"},
    {0, "use", "enc"},
    {0, "kty", "oct"},
    {1, "crv", "P-384"},
    {1, "x", ""},
    {1, "y", "*"},
    {1, "alg", "RS256"},
    {1, "y", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE"},
};

START_TEST(an_unusable_key_is_skipped)
{
    struct error error = ERROR_INIT;
    struct jwt_keys keys;
    json_auto_t *jwks = json_loads(foreign_keys, 0, NULL);
    json_t *list = json_object_get(jwks, "keys");
    json_object_set_new(json_array_get(list, spoiled[_i].index), spoiled[_i].name,
                        json_string(spoiled[_i].value));
    ck_assert_int_eq(jwt_keys_parse(jwks, &keys, &error), 0);
    ck_assert_uint_eq(keys.count, 1);
    ck_assert_str_eq(jwt_key_id(keys.keys[0]), spoiled[_i].index == 0 ? "e" : "r");
    jwt_keys_fini(&keys);
    json_array_remove(list, 1 - spoiled[_i].index);
    ck_assert_int_eq(jwt_keys_parse(jwks, &keys, &error), -1);
}
END_TEST

START_TEST(keys_and_tokens_are_limited)
{
    struct error error = ERROR_INIT;
    struct jwt_keys keys = {{derive(1)}, 1};
    buf_auto_t token = BUF_INIT;
    json_auto_t *claims = json_pack("{s:o}", "sub", json_sprintf("%*s", JWT_BYTES_MAX, ""));
    json_auto_t *jwks = jwt_keys_publish(&keys);
    json_t *list = json_object_get(jwks, "keys");
    jwt_sign(keys.keys[0], claims, &token);
    ck_assert_int_eq(verify(&keys, buf_text(&token)), JWT_MALFORMED);
    ck_assert_ptr_null(jwt_peek(buf_text(&token)));
    jwt_keys_fini(&keys);
    for (size_t i = 0; i < JWT_KEYS_MAX; i++)
        json_array_append(list, json_array_get(list, 0));
    ck_assert_int_eq(jwt_keys_parse(jwks, &keys, &error), 0);
    ck_assert_uint_eq(keys.count, JWT_KEYS_MAX);
    jwt_keys_fini(&keys);
    ck_assert_ptr_null(through_pem(EVP_RSA_gen(1024)));
    ck_assert_ptr_null(through_pem(EVP_EC_gen("P-384")));
    ck_assert_ptr_null(jwt_key_read("no key"));
}
END_TEST

START_TEST(the_issuer_is_guessed_without_parsing)
{
    buf_auto_t token = BUF_INIT;
    buf_append_text(&token, "e30.");
    base64url_encode(bytes_of_string("{\"aud\": \"b\", \"iss\": \"https:\\/\\/a\""), &token);
    buf_append_text(&token, ".AQEB");
    ck_assert(jwt_mentions_issuer(buf_text(&token), "https://a"));
    ck_assert(!jwt_mentions_issuer(buf_text(&token), "b") && !jwt_mentions_issuer("..", "b"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/jwt");
    TCase *tcase = tcase_create("jwt");
    tcase_set_timeout(tcase, 60); /* The time to find an RSA key varies widely. */
    tcase_add_loop_test(tcase, tokens_of_another_library_verify_until_a_character_changes, 0, 2);
    tcase_add_test(tcase, a_token_verifies_with_the_published_keys);
    tcase_add_loop_test(tcase, the_token_does_not_choose_how_it_is_verified, 0,
                        ARRAY_LENGTH(crafted));
    tcase_add_loop_test(tcase, an_unusable_key_is_skipped, 0, ARRAY_LENGTH(spoiled));
    tcase_add_test(tcase, keys_and_tokens_are_limited);
    tcase_add_test(tcase, the_issuer_is_guessed_without_parsing);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
