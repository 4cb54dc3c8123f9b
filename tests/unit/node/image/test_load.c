/* Tests loading every common archive format into the store. */
#include <sys/socket.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/text.h"
#include "image/namespace.h"
#include "image/sharing.h"
#include "os/file.h"
#include "tests/unit/node/image/image_fixture.h"

static struct buf layers[2];

static void prepare(void)
{
    layers[0] = MAKE_TAR(DIRECTORY("etc"), FILE_OF("etc/os", "one"), FILE_OF("only-lower", "x"));
    layers[1] = MAKE_TAR(FILE_OF("etc/os", "two"), WHITEOUT(".wh.only-lower"));
}

static void clean(void)
{
    buf_fini(&layers[0]);
    buf_fini(&layers[1]);
}

static struct recipe usual(void)
{
    return (struct recipe){
        .layers = layers,
        .layers_count = 2,
        .ref_name = "shoal.example/web:1",
        .settings =
            "{\"Entrypoint\":[\"/bin/web\",\"-x\"],\"Cmd\":[\"serve\"],"
            "\"Env\":[\"PATH=/bin\",\"A=b c\"],\"WorkingDir\":\"/srv\",\"User\":\"www:www\","
            "\"StopSignal\":\"SIGQUIT\",\"ExposedPorts\":{\"8080/tcp\":{},\"53/udp\":{},"
            "\"80\":{},\"1-2/tcp\":{}},\"Volumes\":{\"/data\":{},\"/b\":{}},"
            "\"Labels\":{\"z\":\"1\",\"a\":\"2\"}}",
    };
}

static void expect_usual_image(struct image_store *store, const char *reference,
                               const struct made *made)
{
    struct image *image = must_find(store, reference);
    ck_assert_str_eq(image->id, made->config);
    ck_assert_uint_eq(image->config.entrypoint.count, 2);
    ck_assert_str_eq(image->config.entrypoint.items[1], "-x");
    ck_assert_ptr_null(image->config.entrypoint.items[2]);
    ck_assert_str_eq(image->config.command.items[0], "serve");
    ck_assert_str_eq(image->config.env.items[1], "A=b c");
    ck_assert_str_eq(image->config.working_dir, "/srv");
    ck_assert_str_eq(image->config.user, "www:www");
    ck_assert_str_eq(image->config.stop_signal, "SIGQUIT");
    ck_assert_str_eq(image->config.architecture, ARCHITECTURE);
    ck_assert_uint_eq(image->lowerdirs.count, 2);
    char path[600];
    TEXT_FORMAT(path, "%s/etc/os", image->lowerdirs.items[0]);
    char *text = read_text(path);
    ck_assert_str_eq(text, "two"); /* The top layer comes first. */
    free(text);
    ck_assert(string_has_prefix(image->lowerdirs.items[0], image->layers_dir));
    ck_assert_uint_eq(image->size_bytes, 7);
    image_free(image);
}

START_TEST(oci_layouts_load_with_every_compression)
{
    for (int inner = PACK_PLAIN; inner <= PACK_ZSTD; inner++) {
        for (int outer = PACK_PLAIN; outer <= PACK_ZSTD; outer++) {
            struct image_store *store = fixture_store();
            struct parcel parcel = {.count = 0};
            struct recipe recipe = usual();
            recipe.pack = (enum pack)inner;
            struct made made = oci_layout(&parcel, &recipe);
            struct buf tar = parcel_tar(&parcel);
            must_load(store, packed(&tar, (enum pack)outer));
            expect_usual_image(store, "shoal.example/web:1", &made);
            expect_usual_image(store, made.manifest, &made);
            expect_usual_image(store, made.config, &made);
            expect_usual_image(store, digest_hex(made.config), &made);
            ck_assert_int_eq(image_store_remove(store, made.config, &fixture_error), 0);
            ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
            expect_objects(0, 0);
            image_store_close(store);
            parcel_fini(&parcel);
            buf_fini(&tar);
        }
    }
}
END_TEST

START_TEST(docker_archives_load_with_every_compression)
{
    for (int inner = PACK_PLAIN; inner <= PACK_ZSTD; inner++) {
        struct image_store *store = fixture_store();
        struct parcel parcel = {.count = 0};
        struct recipe recipe = usual();
        struct image_load_result result;
        recipe.pack = (enum pack)inner;
        struct made made = docker_archive(&parcel, &recipe, "[\"nginx:1.25\",\"a.b/c:d\"]");
        struct buf tar = parcel_tar(&parcel);
        ck_assert_msg(load_bytes(store, &tar, NULL, &result) == 0, "%s", fixture_error.message);
        ck_assert_uint_eq(result.references.count, 2);
        ck_assert_str_eq(result.references.items[0], "a.b/c:d");
        ck_assert_str_eq(result.references.items[1], "docker.io/library/nginx:1.25");
        image_load_result_fini(&result);
        expect_usual_image(store, "nginx:1.25", &made);
        expect_usual_image(store, "library/nginx:1.25", &made);
        ck_assert_int_eq(image_store_remove(store, made.config, &fixture_error), 0);
        ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
        image_store_close(store);
        parcel_fini(&parcel);
        buf_fini(&tar);
    }
}
END_TEST

START_TEST(docker_links_between_equal_layers_are_followed)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct buf same[3] = {copy_of(&layers[0]), copy_of(&layers[1]), copy_of(&layers[0])};
    struct recipe recipe = {.layers = same, .layers_count = 3};
    char name[96];
    (void)docker_archive(&parcel, &recipe, "[\"links\"]");
    char digest[IMAGE_DIGEST_BYTES_MAX];
    digest_of(same[0].data, same[0].size_bytes, digest);
    TEXT_FORMAT(name, "%.12s2/layer.tar", digest_hex(digest));
    parcel_drop(&parcel, name);
    char target[96];
    TEXT_FORMAT(target, "../%.12s0/layer.tar", digest_hex(digest));
    parcel_add_link(&parcel, name, target);
    must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "links");
    /* The lower of two identical layers is omitted. */
    ck_assert_uint_eq(image->lowerdirs.count, 2);
    ck_assert_ptr_nonnull(strstr(image->lowerdirs.items[0], digest_hex(digest)));
    image_free(image);
    image_store_close(store);
    parcel_fini(&parcel);
    for (size_t i = 0; i < ARRAY_LENGTH(same); i++)
        buf_fini(&same[i]);
}
END_TEST

START_TEST(hybrid_docker_archives_keep_both_sets_of_names)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    char config_name[96];
    char manifest[512];
    recipe.full_name = "docker.io/library/full:1";
    recipe.ref_name = "1";
    struct made made = oci_layout(&parcel, &recipe);
    blob_name(made.config, config_name);
    TEXT_FORMAT(manifest,
                "[{\"Config\":\"%s\",\"RepoTags\":[\"full:1\",\"other:2\"],\"Layers\":[]}]",
                config_name);
    parcel_add(&parcel, "manifest.json", manifest, strlen(manifest));
    must_load(store, parcel_tar(&parcel));
    expect_usual_image(store, "full:1", &made);
    expect_usual_image(store, "other:2", &made);
    struct image *image = must_find(store, made.manifest);
    ck_assert_uint_eq(image->references.count, 2);
    image_free(image);
    image_store_close(store);
    parcel_fini(&parcel);
}
END_TEST

START_TEST(a_link_cannot_smuggle_in_files)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    struct image_load_result result;
    struct made made = oci_layout(&parcel, &recipe);
    char name[96];
    char target[200];
    blob_name(made.config, name);
    struct buf *config = parcel_find(&parcel, name);
    TEXT_COPY(target, fixture_path("outside"));
    FILE *outside = fopen(target, "w");
    ck_assert_uint_eq(fwrite(config->data, 1, config->size_bytes, outside), config->size_bytes);
    ck_assert_int_eq(fclose(outside), 0);
    parcel_drop(&parcel, name);
    /* Valid contents, but behind a link that leaves the archive. */
    parcel_add_link(&parcel, name, target);
    struct buf archive = parcel_tar(&parcel);
    expect_error(load_bytes(store, &archive, NULL, &result), ERROR_CORRUPT, "missing");
    expect_objects(0, 0);
    image_store_close(store);
    parcel_fini(&parcel);
    buf_fini(&archive);
}
END_TEST

/* `shoal image build` sends only the layers that the node lacks. */
START_TEST(stored_layers_may_be_omitted)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    struct image_load_result result;
    char name[96];
    must_load(store, (oci_layout(&parcel, &recipe), parcel_tar(&parcel)));
    parcel_fini(&parcel);
    parcel = (struct parcel){.count = 0};
    recipe.settings = "{\"User\": \"other\"}";
    recipe.ref_name = "other:1";
    struct made made = oci_layout(&parcel, &recipe);
    blob_name(made.layer_blob, name);
    parcel_drop(&parcel, name);
    struct buf partial = parcel_tar(&parcel);
    must_load(store, copy_of(&partial));
    struct image *image = must_find(store, "other:1");
    ck_assert_str_eq(image->config.user, "other");
    image_free(image);
    ck_assert_int_eq(image_store_remove(store, "other:1", &fixture_error), 0);
    image_store_close(store);
    fixture_remove("store");
    store = fixture_store();
    expect_error(load_bytes(store, &partial, NULL, &result), ERROR_CORRUPT,
                 "missing, and this node does not have it");
    expect_objects(0, 0);
    image_store_close(store);
    buf_fini(&partial);
    parcel_fini(&parcel);
}
END_TEST

/* Loads an archive into a namespace, and returns the image. */
static struct image *load_into(struct image_store *store, const struct buf *archive,
                               const char *namespace_name)
{
    const struct image_load_options options = {.namespace_name = namespace_name};
    struct image_load_result result;
    char name[IMAGE_REFERENCE_BYTES_MAX];
    ck_assert_int_eq(load_bytes(store, archive, &options, &result), 0);
    ck_assert_uint_eq(result.references.count, 1);
    const char *digest = strchr(result.references.items[0], '@') + 1;
    struct image *image = must_find(store, image_namespace_name(namespace_name, digest, name));
    ck_assert_uint_eq(image->references.count, 1);
    image_load_result_fini(&result);
    return image;
}

START_TEST(a_namespace_gets_an_image_of_its_own)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    struct image_load_result result;
    char name[96];
    struct made made = oci_layout(&parcel, &recipe);
    struct buf archive = parcel_tar(&parcel);
    must_load(store, copy_of(&archive));
    struct image *shop = load_into(store, &archive, "shop"),
                 *lab = load_into(store, &archive, "lab");
    struct image *again = load_into(store, &archive, "shop");
    struct image *shared = must_find(store, recipe.ref_name);
    ck_assert_uint_eq(shared->references.count, 1);
    ck_assert_str_ne(shop->id, shared->id);
    ck_assert_str_ne(shop->id, lab->id);
    ck_assert_str_eq(shop->manifest_digest, again->manifest_digest);
    ck_assert_str_eq(shop->lowerdirs.items[0], shared->lowerdirs.items[0]);

    blob_name(made.layer_blob, name);
    parcel_drop(&parcel, name);
    struct buf partial = parcel_tar(&parcel);
    const struct image_load_options options = {.namespace_name = "thief"};
    expect_error(load_bytes(store, &partial, &options, &result), ERROR_CORRUPT, "is missing");
    image_free(load_into(store, &partial, "shop"));
    struct image_strings digests = {.items = NULL};
    image_strings_add(&digests, shop->manifest_digest);
    ck_assert_uint_eq(image_store_shared_bytes(store, &digests), 0);
    image_strings_add(&digests, lab->manifest_digest);
    ck_assert_uint_gt(image_store_shared_bytes(store, &digests), 0);
    image_strings_fini(&digests);
    image_free(shop);
    image_free(lab);
    image_free(again);
    image_free(shared);
    image_store_close(store);
    buf_fini(&partial);
    buf_fini(&archive);
    parcel_fini(&parcel);
}
END_TEST

START_TEST(a_delta_reads_only_the_blobs_of_its_namespace)
{
    static const struct {
        const char *namespace_name, *digest, *offset, *error;
    } cases[] = {{"shop", NULL, "0", NULL},
                 {"thief", NULL, "0", "delta.json is missing"},
                 {"shop", "sha256:../../index.json", "0", "delta.json is missing"},
                 {"shop", NULL, "9223372036854775807", "delta.json is missing"},
                 {"shop", NULL, "-1", "invalid range"},
                 {"shop", NULL, "1", "incomplete"}};
    struct image_store *store = fixture_store();
    struct parcel first = {.count = 0}, second = {.count = 0};
    struct image_load_result result;
    char name[96];
    buf_auto_t old = MAKE_TAR(FILE_OF("f", "old")), new = MAKE_TAR(FILE_OF("f", "new"));
    struct recipe recipe = {.layers = &old, .layers_count = 1, .full_name = "localhost/files:1"};
    const struct made made = oci_layout(&first, &recipe);
    buf_auto_t whole = parcel_tar(&first), text = BUF_INIT;
    image_free(load_into(store, &whole, "shop"));
    recipe.layers = &new;
    const struct made next = oci_layout(&second, &recipe);
    blob_name(next.layer_blob, name);
    parcel_drop(&second, name);
    buf_printf(&text, "[[[\"%s\", %s, 512], [\"\", 0, %zu]]]",
               cases[_i].digest != NULL ? cases[_i].digest : made.layer_blob, cases[_i].offset,
               new.size_bytes - 512);
    parcel_add(&second, "delta.json", text.data, text.size_bytes);
    parcel_add(&second, "delta", new.data + 512, new.size_bytes - 512);
    buf_auto_t delta = parcel_tar(&second);
    const struct image_load_options options = {.namespace_name = cases[_i].namespace_name};
    if (cases[_i].error == NULL)
        image_free(load_into(store, &delta, "shop"));
    else
        expect_error(load_bytes(store, &delta, &options, &result), ERROR_CORRUPT, cases[_i].error);
    image_store_close(store);
    parcel_fini(&first);
    parcel_fini(&second);
}
END_TEST

START_TEST(names_come_from_the_archive_or_the_option)
{
    static const struct {
        const char *ref_name, *full_name, *option, *wanted;
    } cases[] = {
        {"shoal.example/web:1", NULL, NULL, "shoal.example/web:1"},
        {"web", NULL, NULL, "docker.io/library/web:latest"},
        {"1.25", "quay.io/a/b:1.25", NULL, "quay.io/a/b:1.25"},
        {"1.25", NULL, "shoal.example/web", "shoal.example/web:1.25"},
        {"1.25", NULL, "shoal.example/web:9", "shoal.example/web:9"},
        {NULL, NULL, "web", "docker.io/library/web:latest"},
        {"a/b:1", NULL, "web", "docker.io/a/b:1"}, /* A complete name in the archive is kept. */
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct image_store *store = fixture_store();
        struct parcel parcel = {.count = 0};
        struct recipe recipe = usual();
        struct image_load_result result;
        recipe.ref_name = cases[i].ref_name;
        recipe.full_name = cases[i].full_name;
        (void)oci_layout(&parcel, &recipe);
        struct buf tar = parcel_tar(&parcel);
        struct image_load_options options = {.name = cases[i].option};
        ck_assert_msg(load_bytes(store, &tar, &options, &result) == 0, "%s", fixture_error.message);
        ck_assert_uint_eq(result.references.count, 1);
        ck_assert_str_eq(result.references.items[0], cases[i].wanted);
        image_load_result_fini(&result);
        ck_assert_int_eq(image_store_remove(store, cases[i].wanted, &fixture_error), 0);
        ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
        expect_objects(0, 0);
        image_store_close(store);
        parcel_fini(&parcel);
        buf_fini(&tar);
    }
}
END_TEST

START_TEST(an_image_without_a_name_is_kept_under_its_id)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    struct image_load_result result;
    recipe.ref_name = "RELEASE"; /* Not a valid reference. */
    struct made made = oci_layout(&parcel, &recipe);
    struct buf tar = parcel_tar(&parcel);
    ck_assert_int_eq(load_bytes(store, &tar, NULL, &result), 0);
    ck_assert_str_eq(result.references.items[0], made.config);
    ck_assert_uint_eq(result.warnings.count, 1);
    image_load_result_fini(&result);
    ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    struct image *image = must_find(store, made.config);
    ck_assert_uint_eq(image->references.count, 0);
    image_free(image);
    /* Naming it later gives one image with one name, and removing that name removes the image. */
    struct image_load_options options = {.name = "web:1"};
    ck_assert_int_eq(load_bytes(store, &tar, &options, &result), 0);
    image_load_result_fini(&result);
    ck_assert_int_eq(image_store_remove(store, "web:1", &fixture_error), 0);
    ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    expect_objects(0, 0);
    options.name = "web@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
    expect_error(load_bytes(store, &tar, &options, &result), ERROR_INVALID, "digest");
    image_store_close(store);
    parcel_fini(&parcel);
    buf_fini(&tar);
}
END_TEST

/* Builds an index.json that points to an image index with one manifest per architecture. */
static struct buf multi_platform(struct parcel *parcel, const char *const *architectures,
                                 size_t count, struct made *made, char *index_digest)
{
    struct buf inner = BUF_INIT;
    struct buf outer = BUF_INIT;
    char name[96];
    buf_append_text(&inner, "{\"schemaVersion\":2,\"manifests\":[");
    for (size_t i = 0; i < count; i++) {
        struct recipe recipe = usual();
        recipe.architecture = architectures[i];
        made[i] = oci_add(parcel, &recipe);
        buf_printf(&inner,
                   "%s{\"mediaType\":\"application/vnd.oci.image.manifest.v1+json\",\"digest\":"
                   "\"%s\",\"size\":%zu,\"platform\":{\"os\":\"linux\",\"architecture\":\"%s\"}}",
                   i == 0 ? "" : ",", made[i].manifest, made[i].manifest_bytes, architectures[i]);
    }
    buf_printf(&inner,
               ",{\"mediaType\":\"application/vnd.oci.image.manifest.v1+json\",\"digest\":\"%s\","
               "\"size\":1,\"platform\":{\"os\":\"unknown\",\"architecture\":\"unknown\"},"
               "\"annotations\":{\"vnd.docker.reference.type\":\"attestation-manifest\"}}]}",
               made[0].config);
    digest_of(inner.data, inner.size_bytes, index_digest);
    blob_name(index_digest, name);
    parcel_add(parcel, name, inner.data, inner.size_bytes);
    buf_printf(&outer,
               "{\"schemaVersion\":2,\"manifests\":[{\"mediaType\":"
               "\"application/vnd.oci.image.index.v1+json\",\"digest\":\"%s\",\"size\":%zu,"
               "\"annotations\":{\"org.opencontainers.image.ref.name\":\"multi:1\"}}]}",
               index_digest, inner.size_bytes);
    parcel_add(parcel, "index.json", outer.data, outer.size_bytes);
    buf_fini(&inner);
    buf_fini(&outer);
    return parcel_tar(parcel);
}

START_TEST(the_platform_is_chosen_from_an_index)
{
    static const char *const architectures[] = {"arm64", "amd64", "s390x"};
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct made made[3];
    char index_digest[IMAGE_DIGEST_BYTES_MAX];
    struct image_load_result result;
    struct buf tar = multi_platform(&parcel, architectures, 3, made, index_digest);
    struct image_load_options options = {.architecture = "amd64"};
    ck_assert_msg(load_bytes(store, &tar, &options, &result) == 0, "%s", fixture_error.message);
    image_load_result_fini(&result);
    expect_usual_image(store, "multi:1", &made[1]);
    /* The index digest also finds it, as in multi@sha256:<index>. */
    char text[IMAGE_REFERENCE_BYTES_MAX];
    TEXT_FORMAT(text, "multi:1@%s", index_digest);
    expect_usual_image(store, text, &made[1]);
    options.architecture = "s390x";
    ck_assert_int_eq(load_bytes(store, &tar, &options, &result), 0);
    image_load_result_fini(&result);
    struct image *image = must_find(store, "multi:1"); /* The name now refers to the new image. */
    ck_assert_str_eq(image->config.architecture, "s390x");
    image_free(image);
    options.architecture = "riscv64";
    expect_error(load_bytes(store, &tar, &options, &result), ERROR_UNSUPPORTED,
                 "no image for linux/riscv64, only for: linux/arm64, linux/amd64, linux/s390x");
    image_store_close(store);
    parcel_fini(&parcel);
    buf_fini(&tar);
}
END_TEST

START_TEST(an_image_for_another_platform_is_rejected)
{
    struct image_store *store = fixture_store();
    for (int docker = 0; docker < 2; docker++) {
        struct parcel parcel = {.count = 0};
        struct recipe recipe = usual();
        struct image_load_result result;
        recipe.architecture = "sparc";
        if (docker)
            (void)docker_archive(&parcel, &recipe, "[\"a\"]");
        else
            (void)oci_layout(&parcel, &recipe);
        struct buf tar = parcel_tar(&parcel);
        expect_error(load_bytes(store, &tar, NULL, &result), ERROR_UNSUPPORTED,
                     "the image is for linux/sparc, but this node is linux/");
        expect_objects(0, 0);
        parcel_fini(&parcel);
        buf_fini(&tar);
    }
    image_store_close(store);
}
END_TEST

START_TEST(equal_layers_are_stored_once)
{
    struct image_store *store = fixture_store();
    struct parcel first = {.count = 0};
    struct parcel second = {.count = 0};
    struct recipe recipe = usual();
    (void)oci_layout(&first, &recipe);
    must_load(store, parcel_tar(&first));
    expect_objects(4, 2);
    recipe.settings = "{\"User\":\"other\"}";
    recipe.ref_name = "shoal.example/other:1";
    (void)oci_layout(&second, &recipe);
    must_load(store, parcel_tar(&second));
    expect_objects(6, 2);
    must_load(store, parcel_tar(&second)); /* A repeated load adds nothing. */
    expect_objects(6, 2);
    struct image_list list;
    image_store_list(store, &list);
    ck_assert_uint_eq(list.count, 2);
    ck_assert_str_eq(list.items[0].references.items[0], "shoal.example/other:1");
    ck_assert_str_eq(list.items[1].references.items[0], "shoal.example/web:1");
    image_list_fini(&list);
    image_store_close(store);
    parcel_fini(&first);
    parcel_fini(&second);
}
END_TEST

START_TEST(an_image_without_layers_has_an_empty_directory)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = {.ref_name = "scratch:1"};
    (void)oci_layout(&parcel, &recipe);
    must_load(store, parcel_tar(&parcel));
    struct image *image = must_find(store, "scratch:1");
    ck_assert_uint_eq(image->lowerdirs.count, 1);
    ck_assert_int_eq(count_entries(image->lowerdirs.items[0]), 0);
    image_free(image);
    ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
    image_free(must_find(store, "scratch:1"));
    image_store_close(store);
    parcel_fini(&parcel);
}
END_TEST

START_TEST(a_root_opaque_layer_hides_all_below)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct buf three[3] = {copy_of(&layers[0]),
                           MAKE_TAR(WHITEOUT(".wh..wh..opq"), FILE_OF("new", "n")),
                           copy_of(&layers[1])};
    struct recipe recipe = {.layers = three, .layers_count = 3, .ref_name = "opaque:1"};
    (void)oci_layout(&parcel, &recipe);
    /* The second round finds the layers already unpacked. */
    for (int round = 0; round < 2; round++) {
        must_load(store, parcel_tar(&parcel));
        struct image *image = must_find(store, "opaque:1");
        ck_assert_uint_eq(image->lowerdirs.count, 2);
        image_free(image);
    }
    image_store_close(store);
    store = fixture_store();
    struct image *image = must_find(store, "opaque:1");
    ck_assert_uint_eq(image->lowerdirs.count, 2);
    image_free(image);
    image_store_close(store);
    parcel_fini(&parcel);
    for (size_t i = 0; i < ARRAY_LENGTH(three); i++)
        buf_fini(&three[i]);
}
END_TEST

START_TEST(an_upload_is_streamed)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    struct image_load_result result;
    struct image_load *load = NULL;
    struct image_load *other = NULL;
    recipe.ref_name = "1";
    struct made made = oci_layout(&parcel, &recipe);
    struct buf tar = parcel_tar(&parcel);
    struct image_load_options options = {.name = "shoal.example/up"};
    int fd = -1, other_fd = -1;
    ck_assert_int_eq(image_load_begin(store, &options, &load, &fd, &fixture_error), 0);
    ck_assert_int_eq(image_load_begin(store, NULL, &other, &other_fd, &fixture_error), 0);
    for (size_t i = 0; i < tar.size_bytes; i += 777) {
        size_t size = tar.size_bytes - i < 777 ? tar.size_bytes - i : 777;
        ck_assert_int_eq(fd_write_all(fd, tar.data + i, size), 0);
        ck_assert_int_eq(fd_write_all(other_fd, tar.data + i, size), 0);
    }
    close(other_fd);
    image_load_abort(other); /* Its archive is complete, but is not loaded. */
    ck_assert_int_eq(count_entries(fixture_path("store/blobs/sha256")), 0);
    close(fd);
    ck_assert_msg(image_load_finish(load, &result, &fixture_error) == 0, "%s",
                  fixture_error.message);
    ck_assert_str_eq(result.references.items[0], "shoal.example/up:1");
    image_load_result_fini(&result);
    expect_usual_image(store, "shoal.example/up:1", &made);
    /* An upload over the size limit is cut off. */
    options = (struct image_load_options){.limits = {.archive_bytes_max = 1000}};
    ck_assert_int_eq(image_load_begin(store, &options, &load, &fd, &fixture_error), 0);
    while (send(fd, tar.data, tar.size_bytes, MSG_NOSIGNAL) > 0)
        ;
    close(fd);
    expect_error(image_load_finish(load, &result, &fixture_error), ERROR_LIMIT, "1000 bytes");
    /* A truncated upload. */
    ck_assert_int_eq(image_load_begin(store, NULL, &load, &fd, &fixture_error), 0);
    ck_assert_int_eq(fd_write_all(fd, tar.data, tar.size_bytes / 2), 0);
    close(fd);
    expect_error(image_load_finish(load, &result, &fixture_error), ERROR_CORRUPT, "truncated");
    ck_assert_int_eq(count_entries(fixture_path("store/tmp")), 0);
    image_store_close(store);
    parcel_fini(&parcel);
    buf_fini(&tar);
}
END_TEST

START_TEST(an_archive_may_hold_several_images)
{
    struct image_store *store = fixture_store();
    struct parcel parcel = {.count = 0};
    struct recipe recipe = usual();
    struct made made[2];
    struct image_load_result result;
    struct buf index = BUF_INIT;
    buf_append_text(&index, "{\"schemaVersion\":2,\"manifests\":[");
    for (size_t i = 0; i < 2; i++) {
        char settings[64];
        TEXT_FORMAT(settings, "{\"User\":\"%zu\"}", i);
        recipe.settings = settings;
        made[i] = oci_add(&parcel, &recipe);
        buf_printf(&index,
                   "%s{\"mediaType\":\"application/vnd.oci.image.manifest.v1+json\",\"digest\":"
                   "\"%s\",\"size\":%zu,\"annotations\":{\"org.opencontainers.image.ref.name\":"
                   "\"web:%zu\"}}",
                   i == 0 ? "" : ",", made[i].manifest, made[i].manifest_bytes, i);
    }
    buf_append_text(&index, "]}");
    parcel_add(&parcel, "index.json", index.data, index.size_bytes);
    struct buf tar = parcel_tar(&parcel);
    ck_assert_msg(load_bytes(store, &tar, NULL, &result) == 0, "%s", fixture_error.message);
    ck_assert_uint_eq(result.references.count, 2);
    image_load_result_fini(&result);
    struct image *image = must_find(store, "web:1");
    ck_assert_str_eq(image->config.user, "1");
    image_free(image);
    /* Two images cannot share one name. */
    char *text = mem_strndup((const char *)index.data, index.size_bytes);
    *strstr(text, "web:1") = 'x';
    memcpy(strstr(text, "xeb:1"), "web:0", 5);
    parcel_add(&parcel, "index.json", text, index.size_bytes);
    struct buf twice = parcel_tar(&parcel);
    expect_error(load_bytes(store, &twice, NULL, &result), ERROR_CONFLICT, "two images named");
    mem_free(text);
    image_store_close(store);
    parcel_fini(&parcel);
    buf_fini(&index);
    buf_fini(&twice);
    buf_fini(&tar);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("load");
    tcase_add_checked_fixture(cases, prepare, clean);
    tcase_add_test(cases, oci_layouts_load_with_every_compression);
    tcase_add_test(cases, docker_archives_load_with_every_compression);
    tcase_add_test(cases, docker_links_between_equal_layers_are_followed);
    tcase_add_test(cases, hybrid_docker_archives_keep_both_sets_of_names);
    tcase_add_test(cases, a_link_cannot_smuggle_in_files);
    tcase_add_test(cases, stored_layers_may_be_omitted);
    tcase_add_test(cases, a_namespace_gets_an_image_of_its_own);
    tcase_add_loop_test(cases, a_delta_reads_only_the_blobs_of_its_namespace, 0, 6);
    tcase_add_test(cases, names_come_from_the_archive_or_the_option);
    tcase_add_test(cases, an_image_without_a_name_is_kept_under_its_id);
    tcase_add_test(cases, the_platform_is_chosen_from_an_index);
    tcase_add_test(cases, an_image_for_another_platform_is_rejected);
    tcase_add_test(cases, equal_layers_are_stored_once);
    tcase_add_test(cases, an_image_without_layers_has_an_empty_directory);
    tcase_add_test(cases, a_root_opaque_layer_hides_all_below);
    tcase_add_test(cases, an_upload_is_streamed);
    tcase_add_test(cases, an_archive_may_hold_several_images);
    return fixture_run(cases, "node/image/load");
}
