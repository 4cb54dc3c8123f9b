/* Where the data of a claim is, and where it may go. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"

#define CLAIMS "/api/v1/namespaces/default/persistentvolumeclaims"
#define MOVE   "/shoal/v1/volumes/move?claim=data&machine="
#define CLAIM                                                                                      \
    "{\"metadata\":{\"name\":\"data\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"             \
    "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}"
#define POD                                                                                        \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"volumes\":[{\"name\":\"v\","                       \
    "\"persistentVolumeClaim\":{\"claimName\":\"data\"}}],\"containers\":[{\"name\":\"c\","        \
    "\"image\":\"busybox:1\"}]}}"

static struct rig rig;
static struct answer answer;

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    answer_free(&answer);
    rig_fini(&rig);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    answer_free(&answer);
    EXPECT(&rig, method, url, body, status, &answer);
}

START_TEST(a_claim_moves_once_it_has_data)
{
    again("POST", MOVE "n1", "", 404);
    again("POST", CLAIMS, CLAIM, 201);
    again("POST", MOVE "n1", "", 409); /* nobody has used it */
    again("POST", "/api/v1/namespaces/default/pods", POD, 201);
    for (int i = 0; i < 50; i++)
        rig_turn(&rig, 100);
    again("GET", CLAIMS "/data", NULL, 200);
    ck_assert_str_eq(at(&answer, "status.shoal.node"), "n1");
    again("POST", MOVE "nowhere", "", 404);
    again("POST", MOVE "n1", "", 200);
    ck_assert_str_eq(at(&answer, "machine"), "n1");
    ck_assert_str_eq(at(&answer, "movingTo"), "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api volumes");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_claim_moves_once_it_has_data);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
