{
	"apiVersion":"v1","kind":"Pod",
	"metadata":{"name":"json","annotations":{"emoji":"\ud83d\ude00 \u00e9 \/ \\ud83d","html":"\u003cb\u003e"}},
	"spec":{"containers":[{"name":"a","image":"a:1","args":["\ttab","\"q\""]}]}
}
