package ported

import (
	"math/rand"
	"strings"
	"testing"

	atmi "github.com/endurox-dev/endurox-go/v2"
)

type account struct {
	Count  int      `ubf:"COUNT"`
	ID     uint64   `ubf:"ACCOUNT"`
	Grades []byte   `ubf:"GRADE"`
	Rate   float32  `ubf:"RATE"`
	Amount string   `ubf:"AMOUNT"`
	Names  []string `ubf:"NAME"`
	Photo  []byte   `ubf:"PHOTO"`
	Other  bool
}

var ada = account{-3, 1 << 60, []byte("AB"), 0.1, "2.500000", []string{"Ada", `a\b`}, []byte{0, 255}, false}

func sample(ac *atmi.ATMICtx) *atmi.TypedUBF {
	u := must(ac.NewUBF(1024))
	ok(u.Marshal(&ada))
	return u
}

func TestVendor(t *testing.T) {
	for vendor, want := range map[string][]any{
		"":        {`{"COUNT":[1000,32767],"RATE":20.200000}`, true, true, true},
		"endurox": {`{"COUNT":[1,4464],"RATE":20.200000}`, false, false, false},
	} {
		t.Setenv("XATMI_VENDOR", vendor)
		u, v := must(newContext().NewUBF(1024)), must(newContext().NewVIEW("account", 0))
		ok(u.BAdd(COUNT, "1e3"))
		ok(u.BAdd(COUNT, 70000))
		ok(u.BAdd(RATE, 20.2))
		ok(u.BAdd(NAME, "a"))
		ok(u.BDelete([]int{NAME}))
		ok(v.BVChg("visits", 0, 4))
		record := must(v.TpVIEWToJSON(0))
		equal([]any{must(u.TpUBFToJSON()), u.BDelete([]int{NAME}) == nil,
			strings.Contains(record, "[4]"), strings.Contains(record, "[]")}, want)
	}
}

func TestStructsAndText(t *testing.T) {
	ac := newContext()
	u := sample(ac)
	equal(must(u.BSprint()), "COUNT\t-3\nACCOUNT\t1152921504606846976\nGRADE\tA\nGRADE\tB\nRATE\t0.10000\n"+
		"AMOUNT\t2.500000\nNAME\tAda\nNAME\ta\\\\b\nPHOTO\t\\00\\ff\n")
	var got, second account
	ok(u.Unmarshal(&got))
	ok(u.UnmarshalSingle(&second, 1))
	equal([]account{got, second}, []account{ada, {Grades: []byte("B"), Names: []string{`a\b`}}})

	ok(u.BProj([]int{COUNT, 0, NAME}))
	fails(u.MarshalSingle(&ada, 2), atmi.BEINVAL)
	fails(u.Marshal(ada), atmi.BEINVAL)
	fails(u.BExtRead("NAME\tlost\nTYPO\t1"), atmi.BBADNAME)
	fails(u.BExtRead("NAME\t\\z"), atmi.BSYNTAX)
	fails(u.TpJSONToUBF(`{"NAME":"lost","PHOTO":"?"}`), atmi.BEINVAL)
	ok(u.BExtRead("\ufeff# note\r\n=NAME\tCOUNT\r\n+COUNT\t7\r\nCOUNT\t8\n-COUNT"))
	equal(must(u.TpUBFToJSON()), `{"COUNT":8,"NAME":"-3"}`)
}

func TestFieldsNeedRoom(t *testing.T) {
	ac := newContext()
	u, other := sample(ac), sample(ac)
	used, large := must(u.BUsed()), strings.Repeat("x", 2000)
	fails(u.BAdd(NAME, large), atmi.BNOSPACE)
	fails(u.BChg(NAME, 1<<29, ""), atmi.BNOSPACE)
	fails(u.BAdd(NAME, true), atmi.BEINVAL)
	fails(u.BAdd(0, 1), atmi.BBADFLD)
	ok(other.TpRealloc(4096))
	ok(other.BChg(NAME, 3, large))
	fails(ac.BUpdate(u, other), atmi.BNOSPACE)
	fails(other.TpRealloc(1024), atmi.TPEINVAL)
	equal([]int64{must(u.BUsed()), must(u.BUnused())}, []int64{used, 1024 - used})
	ok(ac.BUpdate(other, u))
	equal(must(other.BOccur(NAME)), 4)
	ok(ac.BConcat(other, u))
	equal(must(other.BOccur(NAME)), 6)
	ok(ac.BProjCpy(u, other, []int{GRADE}))
	count := 0
	for id, occ, err := u.BNext(true); err == nil; id, occ, err = u.BNext(false) {
		equal(must(u.BGet(id, occ)), "ABAB"[count])
		count++
	}
	equal(count, 4)
}

func TestRandomBuffersSurviveEveryFormat(t *testing.T) {
	ac, random := newContext(), rand.New(rand.NewSource(1))
	for round := 0; round < 300; round++ {
		u := must(ac.NewUBF(8192))
		for count := random.Intn(20); count > 0; count-- {
			id, occ := []int{COUNT, ACCOUNT, GRADE, RATE, AMOUNT, NAME, PHOTO}[random.Intn(7)], random.Intn(3)
			if value := []any{random.Intn(128), "", "12\\\t\n\"é", 2.25}[random.Intn(4)]; random.Intn(4) > 0 {
				ok(u.BChg(id, occ, value))
			} else if u.BPres(id, occ) {
				ok(u.BDel(id, occ))
			}
		}
		printed, asJSON, exported := must(u.BSprint()), must(u.TpUBFToJSON()), must(ac.TpExport(u, atmi.TPEX_STRING))
		for _, restore := range []func(*atmi.TypedUBF) atmi.ATMIError{
			func(c *atmi.TypedUBF) atmi.ATMIError { return c.BExtRead(printed) },
			func(c *atmi.TypedUBF) atmi.ATMIError { return c.TpJSONToUBF(asJSON) },
			func(c *atmi.TypedUBF) atmi.ATMIError { return c.BRead(must(u.BWrite())) },
			func(c *atmi.TypedUBF) atmi.ATMIError { return ac.TpImport(exported, c, atmi.TPEX_STRING) },
		} {
			restored := must(ac.NewUBF(8192))
			ok(restore(restored))
			equal([]any{must(restored.BSprint()), must(restored.BUsed())}, []any{printed, must(u.BUsed())})
		}
		// Damage must not panic.
		_ = u.BExtRead(printed[random.Intn(len(printed)+1):])
		_ = u.TpJSONToUBF(strings.Replace(asJSON, ":", ":[", random.Intn(2)))
	}
	fails(ac.TpImport(must(ac.TpExport(text(ac, "a"), 0)), sample(ac), atmi.TPEX_NOCHANGE), atmi.TPEINVAL)
}

func TestExpressions(t *testing.T) {
	ac := newContext()
	u := sample(ac)
	ok(ac.BBoolSetCBF("names", func(buf *atmi.TypedUBF, _ string) int64 { return int64(must(buf.BOccur(NAME))) }))
	tree := must(ac.BBoolCo("names() * AMOUNT + COUNT"))
	equal([]any{u.BFloatEv(tree), u.BBoolEv(tree), must(ac.BBoolPr(tree))}, []any{2.0, true, "((names() * AMOUNT) + COUNT)"})
	equal(must(u.BQBoolEv("NAME %% 'd' && RATE == 0.1 && GRADE[?] == 'B'")), true)
	fails(errorOf(u.BQBoolEv("TYPO == 1")), atmi.BBADNAME)
	fails(errorOf(u.BQBoolEv("COUNT = 1")), atmi.BSYNTAX)
}

func TestViews(t *testing.T) {
	ac := newContext()
	fails(errorOf(ac.NewVIEW("typo", 0)), atmi.TPENOENT)
	v, copied := must(ac.NewVIEW("account", 0)), must(ac.NewVIEW("account", 0))
	fails(v.BVChg("note", 0, "123456"), atmi.BNOSPACE)
	fails(v.BVChg("visits", 3, 1), atmi.BEINVAL)
	fails(v.BVChg("typo", 0, 1), atmi.BNOCNAME)
	fails(errorOf(v.BVGetInt("hidden", 0, atmi.BVACCESS_NOTNULL)), atmi.BNOTPRES)
	ok(v.BVChg("visits", 0, 4))
	ok(v.BVSetOccur("visits", 2))
	count, most, set, size, memberType, err := v.BVOccur("visits")
	equal([]any{count, most, set, size, memberType, err}, []any{2, 3, 1, int64(8), atmi.BFLD_LONG, nil})
	equal(must(v.BVCpy(copied)), must(ac.BVSizeof("account")))
	ok(v.BVChg("visits", 0, 5))
	asJSON := must(copied.TpVIEWToJSON(atmi.BVACCESS_NOTNULL))
	equal(asJSON, `{"account":{"visits":[4]}}`)
	equal(must(must(ac.TpJSONToVIEW(asJSON)).BVGetString("visits", 0, 0)), "4")
	found, name, _, _, _, _ := v.BVNext(&atmi.BVNextState{}, true)
	equal([]any{found, name}, []any{1, "hidden"})
}

func TestGettersConvert(t *testing.T) {
	ac := newContext()
	u, v := sample(ac), must(ac.CastToVIEW(must(ac.TpAlloc("VIEW", "account", 0))))
	ok(u.BChgCombined(AMOUNT, 0, "65.5", false))
	ok(v.BVChg("amount", 0, "65.5"))
	want := []any{int16(65), byte('A'), float32(65.5), 65.5, "65.500000", []byte("65.500000")}
	equal([]any{must(u.BGetInt16(AMOUNT, 0)), must(u.BGetByte(AMOUNT, 0)), must(u.BGetFloat32(AMOUNT, 0)),
		must(u.BGetFloat64(AMOUNT, 0)), must(u.BGetString(AMOUNT, 0)), must(u.BGetByteArr(AMOUNT, 0))}, want)
	equal([]any{must(v.BVGetInt16("amount", 0, 0)), must(v.BVGetByte("amount", 0, 0)), must(v.BVGetFloat32("amount", 0, 0)),
		must(v.BVGetFloat64("amount", 0, 0)), must(v.BVGetString("amount", 0, 0)), must(v.BVGetByteArr("amount", 0, 0))}, want)
	equal([]any{must(ac.BFldId("NAME")), must(ac.BFname(NAME)), ac.BFldNo(NAME), ac.BFldType(NAME), must(u.BType(NAME)),
		must(u.BLen(NAME, 0)), v.BVName()}, []any{NAME, "NAME", 1006, atmi.BFLD_STRING, "string", 4, "account"})
	fails(errorOf(ac.BFldId("TYPO")), atmi.BBADNAME)
	fails(errorOf(ac.CastToVIEW(u.Buf)), atmi.TPEINVAL)
}

func TestBuffersAreCopiedAndFreed(t *testing.T) {
	ac := newContext()
	u, place := must(ac.UBFAlloc(2000)), atmi.BFldLocInfo{}
	ok(ac.BCpy(&u, sample(ac)))
	ok(u.BDelete([]int{COUNT}))
	equal([]any{u.BPres(COUNT, 0), u.BPres(NAME, 1), must(u.BSizeof())}, []any{false, true, int64(2000)})
	ok(ac.BInit(&u, 100))
	ok(u.BAddFast(NAME, "a", &place, true))
	fails(u.BAddFast(COUNT, 1, &place, false), atmi.BEINVAL)
	equal(must(u.BSprint()), "NAME\ta\n")
	tree := must(ac.BBoolCo("NAME"))
	ac.BTreeFree(tree)
	equal(u.BBoolEv(tree), false)
	ac.TpFree(u.GetBuf())
	equal(u.BIsUBF(), false)

	data := []byte("1\x002")
	carray, j := must(ac.NewCarray(data)), must(ac.CastToJSON(u.Buf))
	ok(j.SetJSON(data))
	data[0] = 0
	must(ac.TpCall("ECHO", carray, atmi.TPNOCHANGE))
	equal([][]byte{must(ac.CastToCarray(carray.Buf)).GetBytes(), j.GetJSON()}, [][]byte{[]byte("1\x002"), []byte("1")})
}
