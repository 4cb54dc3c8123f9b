/* Tests the three patch types, with the examples in appendix A of RFC 6902 and RFC 7386 and the
 * Kubernetes rules for lists with a merge key. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/kind.h"
#include "model/patch/patch.h"

static json_t *parse(const char *text)
{
    char quoted[1024];
    size_t length = strlen(text);
    json_error_t problem;
    ck_assert_uint_lt(length, sizeof(quoted));
    for (size_t i = 0; i <= length; i++)
        quoted[i] = text[i] == '\'' ? '"' : text[i];
    json_t *json = json_loads(quoted, JSON_DECODE_ANY, &problem);
    ck_assert_msg(json != NULL, "%s: %s", quoted, problem.text);
    return json;
}

static void expect(int result, json_t *document, const char *wanted, const struct error *error)
{
    if (wanted == NULL) {
        ck_assert_int_eq(result, -1);
        ck_assert_uint_gt(strlen(error->message), 0);
        return;
    }
    json_t *right = parse(wanted);
    char *text = json_dumps(document, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    ck_assert_msg(result == 0, "%s", error->message);
    ck_assert_msg(json_equal(document, right), "%s, not %s", text, wanted);
    free(text);
    json_decref(right);
}

static const struct {
    const char *document, *patch, *result; /* `result` is NULL if the patch is rejected. */
} json_cases[] = {
    {"{'foo':'bar'}", "[{'op':'add','path':'/baz','value':'qux'}]", "{'baz':'qux','foo':'bar'}"},
    {"{'foo':['bar','baz']}", "[{'op':'add','path':'/foo/1','value':'qux'}]",
     "{'foo':['bar','qux','baz']}"},
    {"{'foo':['bar']}", "[{'op':'add','path':'/foo/-','value':['abc']}]",
     "{'foo':['bar',['abc']]}"},
    {"{'baz':'qux','foo':'bar'}", "[{'op':'remove','path':'/baz'}]", "{'foo':'bar'}"},
    {"{'foo':['bar','qux','baz']}", "[{'op':'remove','path':'/foo/1'}]", "{'foo':['bar','baz']}"},
    {"{'baz':'qux'}", "[{'op':'replace','path':'/baz','value':'boo'}]", "{'baz':'boo'}"},
    {"{'foo':{'bar':'baz','waldo':'fred'},'qux':{'corge':'grault'}}",
     "[{'op':'move','from':'/foo/waldo','path':'/qux/thud'}]",
     "{'foo':{'bar':'baz'},'qux':{'corge':'grault','thud':'fred'}}"},
    {"{'foo':['all','grass','cows','eat']}", "[{'op':'move','from':'/foo/1','path':'/foo/3'}]",
     "{'foo':['all','cows','eat','grass']}"},
    {"{'a':{'b':1}}", "[{'op':'copy','from':'/a','path':'/c'},{'op':'remove','path':'/a/b'}]",
     "{'a':{},'c':{'b':1}}"},
    {"{'baz':'qux'}", "[{'op':'test','path':'/baz','value':'qux'}]", "{'baz':'qux'}"},
    {"{'baz':'qux'}", "[{'op':'test','path':'/baz','value':'bar'}]", NULL},
    {"{'/':9,'~1':10}", "[{'op':'test','path':'/~01','value':10},{'op':'remove','path':'/~1'}]",
     "{'~1':10}"},
    {"{'foo':'bar'}", "[{'op':'add','path':'/baz/bat','value':'qux'}]", NULL},
    {"{'foo':'bar'}", "[{'op':'replace','path':'','value':{'a':1}}]", "{'a':1}"},
    {"{'foo':'bar'}", "[{'op':'remove','path':''}]", NULL},
    {"{'foo':[1]}", "[{'op':'add','path':'/foo/2','value':2}]", NULL},
    {"{'foo':[1]}", "[{'op':'replace','path':'/foo/-','value':2}]", NULL},
    {"{'foo':{}}", "[{'op':'move','from':'/foo','path':'/foo/bar'}]", NULL},
    {"{'foo':1}", "[{'op':'spam','path':'/foo'}]", NULL},
    {"{'foo':1}", "[{'op':'remove','path':'foo'}]", NULL},
    {"{'foo':1}", "[{'op':'remove','path':'/fo~2o'}]", NULL},
    {"{'foo':1}", "{'foo':2}", NULL},
    {"{'foo':1}", "[7]", NULL},
    /* Where Kubernetes departs from the RFC. tests/compat/differential/patches.py has the same
       rules. */
    {"{'foo':'bar'}", "[{'op':'add','path':'','value':{'a':1}}]", NULL},
    {"{'foo':1}", "[{'op':'replace','path':'/bar','value':2}]", "{'foo':1,'bar':2}"},
    {"{'foo':1}", "[{'op':'replace','path':'/bar/baz','value':2}]", NULL},
    {"{'foo':1}", "[{'op':'add','path':'/foo'}]", "{'foo':null}"},
    {"{'foo':1}", "[{'op':'test','path':'/bar','value':null}]", "{'foo':1}"},
    {"{'foo':1}", "[{'op':'test','path':'/bar/baz','value':null}]", NULL},
    {"{'foo':1}", "[{'op':'test','path':'/foo'}]", NULL},
    {"{'foo':1}", "[{'op':'copy','from':'/bar','path':'/foo'}]", "{'foo':null}"},
    {"{'foo':1}", "[{'op':'move','from':'/bar','path':'/foo'}]", NULL},
    {"{'foo':1}", "[{'op':'remove','path':'/bar'}]", NULL},
    {"{'foo':1}", "[{'op':'add','path':'x/~2~','value':2}]", "{'foo':1,'~2~':2}"},
    {"{'foo':[1,2]}", "[{'op':'remove','path':'/foo/01'}]", "{'foo':[1]}"},
    {"{'foo':[1,2]}", "[{'op':'remove','path':'/foo/-2'}]", "{'foo':[2]}"},
    {"{'foo':[1,2]}", "[{'op':'remove','path':'/foo/-3'}]", NULL},
    {"{'foo':[1,2]}", "[{'op':'remove','path':'/foo/ 1'}]", NULL},
    {"{'foo':[1,2]}", "[{'op':'add','path':'/foo/-1','value':3}]", "{'foo':[1,2,3]}"},
    {"{'foo':[1,2]}", "[{'op':'test','path':'/foo/2','value':null}]", NULL},
};

START_TEST(json_patches)
{
    struct error error = ERROR_INIT;
    json_t *document = parse(json_cases[_i].document), *patch = parse(json_cases[_i].patch);
    int result = model_patch_json(&document, patch, &error);
    expect(result, document, json_cases[_i].result, &error);
    json_decref(document);
    json_decref(patch);
}
END_TEST

/* Doubling a value forty times would take a terabyte. */
START_TEST(copies_of_copies_are_limited)
{
    struct error error = ERROR_INIT;
    json_t *document = parse("{'a':[0,1,2,3,4,5,6,7,8,9]}"), *patch = json_array();
    for (int i = 0; i < 40; i++)
        json_array_append_new(
            patch, json_pack("{s:s,s:s,s:s}", "op", "copy", "from", "/a", "path", "/a/-"));
    ck_assert_int_eq(model_patch_json(&document, patch, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    json_decref(document);
    json_decref(patch);
}
END_TEST

static const struct {
    const char *document, *patch, *result;
} merge_cases[] = {
    {"{'a':'b'}", "{'a':'c'}", "{'a':'c'}"},
    {"{'a':'b'}", "{'b':'c'}", "{'a':'b','b':'c'}"},
    {"{'a':'b','b':'c'}", "{'a':null}", "{'b':'c'}"},
    {"{'a':['b']}", "{'a':'c'}", "{'a':'c'}"},
    {"{'a':{'b':'c'}}", "{'a':{'b':'d','c':null}}", "{'a':{'b':'d'}}"},
    {"{'a':[{'b':'c'}]}", "{'a':[1]}", "{'a':[1]}"},
    {"{'e':null}", "{'a':1}", "{'e':null,'a':1}"},
    {"{}", "{'a':{'bb':{'ccc':null}}}", "{'a':{'bb':{}}}"},
    {"{'a':'b'}", "['c']", NULL},
};

START_TEST(merge_patches)
{
    struct error error = ERROR_INIT;
    json_t *document = parse(merge_cases[_i].document), *patch = parse(merge_cases[_i].patch);
    expect(model_patch_merge(document, patch, &error), document, merge_cases[_i].result, &error);
    json_decref(document);
    json_decref(patch);
}
END_TEST

/* Each string is the spec of a Pod. */
static const struct {
    const char *document, *patch, *result;
} strategic_cases[] = {
    /* Items are merged by key, and come in the order of the patch. */
    {"{'containers':[{'name':'a','image':'x:1','tty':true},{'name':'b','image':'y'}]}",
     "{'containers':[{'name':'c','image':'z'},{'name':'a','image':'x:2'}]}",
     "{'containers':[{'name':'c','image':'z'},{'name':'a','image':'x:2','tty':true},"
     "{'name':'b','image':'y'}]}"},
    {"{'containers':[{'name':'a'},{'name':'b'},{'name':'c'}]}",
     "{'containers':[{'name':'b'},{'name':'d'}]}",
     "{'containers':[{'name':'a'},{'name':'b'},{'name':'d'},{'name':'c'}]}"},
    {"{'containers':[{'name':'a'},{'name':'b'}]}",
     "{'containers':[{'name':'a','$patch':'delete'}]}", "{'containers':[{'name':'b'}]}"},
    {"{'containers':[{'name':'a','image':'x','tty':true}]}",
     "{'containers':[{'name':'a','image':'z','$patch':'replace'}]}",
     "{'containers':[{'name':'a','image':'z'}]}"},
    {"{'containers':[{'name':'a'},{'name':'b'}]}",
     "{'containers':[{'name':'c'},{'$patch':'replace'}]}", "{'containers':[{'name':'c'}]}"},
    {"{'containers':[{'name':'a','env':[{'name':'X','value':'1'}]}]}",
     "{'containers':[{'name':'a','env':[{'name':'Y','value':'2'},{'name':'X','value':null}]}]}",
     "{'containers':[{'name':'a','env':[{'name':'Y','value':'2'},{'name':'X'}]}]}"},
    /* kubectl sends the manifest's order along with the changes. */
    {"{'containers':[{'name':'a'},{'name':'b'},{'name':'c'}]}",
     "{'$setElementOrder/"
     "containers':[{'name':'c'},{'name':'a'}],'containers':[{'name':'c','tty':true}]}",
     "{'containers':[{'name':'b'},{'name':'c','tty':true},{'name':'a'}]}"},
    /* Lists without a key are replaced. */
    {"{'containers':[{'name':'a','args':['1','2']}]}", "{'containers':[{'name':'a','args':['3']}]}",
     "{'containers':[{'name':'a','args':['3']}]}"},
    {"{'volumes':[{'name':'v','emptyDir':{}}]}",
     "{'volumes':[{'name':'v','$retainKeys':['name','hostPath'],'hostPath':{'path':'/x'}}]}",
     "{'volumes':[{'name':'v','hostPath':{'path':'/x'}}]}"},
    {"{'nodeSelector':{'a':'1','b':'2'}}", "{'nodeSelector':{'$patch':'replace','c':'3'}}",
     "{'nodeSelector':{'c':'3'}}"},
    {"{'containers':[{'name':'a'}]}", "{'containers':[{'image':'x'}]}", NULL},
    {"{'nodeSelector':{}}", "{'nodeSelector':{'$patch':'burn'}}", NULL},
};

START_TEST(strategic_patches)
{
    struct error error = ERROR_INIT;
    json_t *document = json_pack("{s:o}", "spec", parse(strategic_cases[_i].document));
    json_t *patch = json_pack("{s:o}", "spec", parse(strategic_cases[_i].patch));
    int result = model_patch_strategic(document, patch, model_kind_pod.schema, &error);
    expect(result, json_object_get(document, "spec"), strategic_cases[_i].result, &error);
    json_decref(document);
    json_decref(patch);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/patch");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, json_patches, 0, ARRAY_LENGTH(json_cases));
    tcase_add_test(tcase, copies_of_copies_are_limited);
    tcase_add_loop_test(tcase, merge_patches, 0, ARRAY_LENGTH(merge_cases));
    tcase_add_loop_test(tcase, strategic_patches, 0, ARRAY_LENGTH(strategic_cases));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
