package atmi

import (
	"sort"

	"muster/xatmi"
)

// A TypedUBF is a fielded buffer.
type TypedUBF struct{ Buf *ATMIBuf }

// A BFldLocInfo remembers the field that BAddFast added last.
type BFldLocInfo struct{ id int }

type fieldPlace struct{ id, occ int }

// NewUBF returns an empty buffer of that many bytes.
func (ac *ATMICtx) NewUBF(size int64) (*TypedUBF, ATMIError) {
	buf, err := ac.TpAlloc("UBF", "", size)
	if err != nil {
		return nil, err
	}
	return &TypedUBF{buf}, nil
}

// UBFAlloc is NewUBF without the pointer.
func (ac *ATMICtx) UBFAlloc(size int64) (TypedUBF, ATMIError) {
	buf, err := ac.TpAlloc("UBF", "", size)
	return TypedUBF{buf}, err
}

// CastToUBF gives a buffer the methods of a TypedUBF. They fail with BNOTFLD if it has another type.
func (ac *ATMICtx) CastToUBF(buf *ATMIBuf) (*TypedUBF, ATMIError) { return &TypedUBF{buf}, nil }

// GetBuf makes it a TypedBuffer.
func (u *TypedUBF) GetBuf() *ATMIBuf { return u.Buf }

// TpRealloc is that of ATMIBuf.
func (u *TypedUBF) TpRealloc(size int64) ATMIError { return u.Buf.TpRealloc(size) }

// BIsUBF reports whether the buffer is fielded. A reply may have changed its type.
func (u *TypedUBF) BIsUBF() bool { return u != nil && fieldsIn(u.Buf.value()) != nil }

func (u *TypedUBF) fields() (map[string][]any, UBFError) {
	if !u.BIsUBF() {
		return nil, fail(BNOTFLD, "the buffer is not fielded")
	}
	return fieldsIn(u.Buf.value()), nil
}

// field returns the key and the occurrences of a field.
func (u *TypedUBF) field(id int) (key string, values []any, err UBFError) {
	fields, err := u.fields()
	if err == nil {
		key, err = keyOf(id)
	}
	return key, fields[key], err
}

// put replaces the occurrences of a field, which then use that many more bytes.
func (u *TypedUBF) put(key string, values []any, growth int64) {
	fields := fieldsIn(u.Buf.value())
	if fields[key] = values; len(values) == 0 {
		delete(fields, key)
	}
	u.Buf.content.used += growth
}

func (u *TypedUBF) checkRoom(growth int64) UBFError {
	if c := u.Buf.content; growth > c.size-c.used {
		return fail(BNOSPACE, "the buffer needs %d bytes, and has %d", c.used+growth, c.size)
	}
	return nil
}

// change edits a copy of the fields, and keeps it only if edit succeeds and the result fits.
func (u *TypedUBF) change(edit func(draft *TypedUBF) UBFError) UBFError {
	if _, err := u.fields(); err != nil {
		return err
	}
	c := u.Buf.content
	draft := &content{value: snapshot(c.value), size: largestBuffer, used: c.used}
	if err := edit(&TypedUBF{&ATMIBuf{Ctx: u.Buf.Ctx, content: draft}}); err != nil {
		return err
	}
	if err := u.checkRoom(draft.used - c.used); err != nil {
		return err
	}
	c.value, c.used = draft.value, draft.used
	return nil
}

func (u *TypedUBF) get(id, occ int) (any, UBFError) {
	key, values, err := u.field(id)
	if err != nil {
		return nil, err
	}
	if occ < 0 || occ >= len(values) {
		return nil, fail(BNOTPRES, "the buffer has no %s[%d]", key, occ)
	}
	return values[occ], nil
}

// BGet returns an occurrence as an int16, int64, byte, float32, float64, string or []byte.
func (u *TypedUBF) BGet(id, occ int) (any, UBFError) {
	return as[any](fieldType(id))(u.get(id, occ))
}

// BLen returns the bytes of an occurrence, with the NUL of a string.
func (u *TypedUBF) BLen(id, occ int) (int, UBFError) {
	value, err := u.get(id, occ)
	if err != nil {
		return FAIL, err
	}
	return int(sizeOf(value)), nil
}

// BPres reports whether the buffer has an occurrence.
func (u *TypedUBF) BPres(id, occ int) bool {
	_, values, _ := u.field(id)
	return occ >= 0 && occ < len(values)
}

// BOccur counts the occurrences of a field.
func (u *TypedUBF) BOccur(id int) (int, UBFError) {
	_, values, err := u.field(id)
	if err != nil {
		return FAIL, err
	}
	return len(values), nil
}

// BChg converts a value and sets an occurrence. Missing ones before it become zero or empty.
func (u *TypedUBF) BChg(id, occ int, value any) UBFError {
	return u.BChgCombined(id, occ, value, false)
}

// BAdd converts a value and appends it.
func (u *TypedUBF) BAdd(id int, value any) UBFError { return u.BChgCombined(id, 0, value, true) }

// BChgCombined is BAdd or BChg. An occ of -1 also appends.
func (u *TypedUBF) BChgCombined(id, occ int, value any, appends bool) UBFError {
	key, values, err := u.field(id)
	if err != nil {
		return err
	}
	if fieldType(id) == embeddedType {
		return fail(BTYPERR, "%s is an embedded buffer", key)
	}
	if value, err = convert(value, fieldType(id)); err != nil {
		return err
	}
	if appends || occ == -1 {
		occ = len(values)
	}
	if occ < 0 || occ > largestBuffer {
		return fail(BEINVAL, "%d is not an occurrence", occ)
	}
	blank, _ := convert("", fieldType(id))
	growth := sizeOf(value) + idBytes + int64(occ-len(values))*(idBytes+sizeOf(blank))
	if occ < len(values) {
		growth = sizeOf(value) - sizeOf(values[occ])
	}
	if err := u.checkRoom(growth); err != nil {
		return err
	}
	for len(values) <= occ {
		values = append(values, blank)
	}
	values[occ] = value
	u.put(key, values, growth)
	return nil
}

// BAddFast is BAdd for ids in ascending order, starting at a call with first set.
func (u *TypedUBF) BAddFast(id int, value any, loc *BFldLocInfo, first bool) UBFError {
	if loc == nil || !first && id < loc.id {
		return fail(BEINVAL, "BAddFast needs a BFldLocInfo, and ids in ascending order")
	}
	loc.id = id
	return u.BAdd(id, value)
}

// BDel removes an occurrence. Later ones move up.
func (u *TypedUBF) BDel(id, occ int) UBFError {
	value, err := u.get(id, occ)
	if err == nil {
		key, values, _ := u.field(id)
		u.put(key, append(values[:occ], values[occ+1:]...), -idBytes-sizeOf(value))
	}
	return err
}

// BDelAll removes a field, which must be present.
func (u *TypedUBF) BDelAll(id int) UBFError {
	if _, err := u.get(id, 0); err != nil {
		return err
	}
	return u.filter([]int{id}, false)
}

// BDelete removes the fields in a list.
func (u *TypedUBF) BDelete(ids []int) UBFError {
	fields, _ := u.fields()
	count := len(fields)
	if err := u.filter(ids, false); err != nil || len(fields) < count || !followsEnduroX() {
		return err
	}
	return fail(BNOTPRES, "the buffer has none of the fields")
}

// BProj removes the fields that are not in a list.
func (u *TypedUBF) BProj(ids []int) UBFError { return u.filter(ids, true) }

func (u *TypedUBF) filter(ids []int, keepsListed bool) UBFError {
	fields, err := u.fields()
	if err != nil {
		return err
	}
	isListed := map[string]bool{}
	for _, id := range ids {
		if id == BBADFLDID {
			break
		}
		key, _ := tables().FieldKey(uint32(id))
		isListed[key] = true
	}
	for key := range fields {
		if isListed[key] != keepsListed {
			delete(fields, key)
		}
	}
	u.Buf.content.used = sizeOf(u.Buf.value())
	return nil
}

// places returns every occurrence, in order of id.
func places(fields map[string][]any) (list []fieldPlace) {
	for key, values := range fields {
		id, _ := tables().FieldID(key)
		for occ := range values {
			list = append(list, fieldPlace{int(id), occ})
		}
	}
	sort.SliceStable(list, func(i, j int) bool { return list[i].id < list[j].id })
	return list
}

// BNext returns the id and occurrence of the first or next field. After the last it returns an
// error with the code 0.
func (u *TypedUBF) BNext(first bool) (id, occ int, err UBFError) {
	fields, err := u.fields()
	if err != nil {
		return FAIL, FAIL, err
	}
	c := u.Buf.content
	if first {
		c.next = places(fields)
	}
	if len(c.next) == 0 {
		return FAIL, FAIL, fail(BMINVAL, "there are no more fields")
	}
	id, occ, c.next = c.next[0].id, c.next[0].occ, c.next[1:]
	return id, occ, nil
}

// BSizeof returns the bytes that were allocated.
func (u *TypedUBF) BSizeof() (int64, UBFError) {
	return u.measure(func(c *content) int64 { return c.size })
}

// BUsed returns the bytes that the fields need.
func (u *TypedUBF) BUsed() (int64, UBFError) {
	return u.measure(func(c *content) int64 { return c.used })
}

// BUnused returns the bytes that are left for fields.
func (u *TypedUBF) BUnused() (int64, UBFError) {
	return u.measure(func(c *content) int64 { return c.size - c.used })
}

func (u *TypedUBF) measure(bytes func(*content) int64) (int64, UBFError) {
	if _, err := u.fields(); err != nil {
		return FAIL, err
	}
	return bytes(u.Buf.content), nil
}

// BInit makes a buffer an empty fielded one of that size.
func (ac *ATMICtx) BInit(u *TypedUBF, size int64) UBFError {
	if u == nil || u.Buf == nil || size < headerBytes || size > largestBuffer {
		return fail(BEINVAL, "BInit needs a buffer, and a size of %d to %d", headerBytes, largestBuffer)
	}
	u.Buf.set(xatmi.UBF{})
	u.Buf.content.size = size
	return nil
}

// BCpy replaces the fields of dest with those of src.
func (ac *ATMICtx) BCpy(dest, src *TypedUBF) UBFError {
	return merge(dest, src, func(_, added []any) []any { return added })
}

// BConcat appends the occurrences of src to those of dest.
func (ac *ATMICtx) BConcat(dest, src *TypedUBF) UBFError {
	return merge(dest, src, func(own, added []any) []any { return append(own, added...) })
}

// BUpdate sets each occurrence of src in dest, and keeps the others.
func (ac *ATMICtx) BUpdate(dest, src *TypedUBF) UBFError {
	return merge(dest, src, func(own, added []any) []any { return append(own, added[copy(own, added):]...) })
}

// BProjCpy is BCpy for the fields in a list.
func (ac *ATMICtx) BProjCpy(dest, src *TypedUBF, ids []int) UBFError {
	return dest.change(func(draft *TypedUBF) UBFError {
		if err := ac.BCpy(draft, src); err != nil {
			return err
		}
		return draft.BProj(ids)
	})
}

// merge sets each field of either buffer to what combine makes of its occurrences in both.
func merge(dest, src *TypedUBF, combine func(own, added []any) []any) UBFError {
	added, err := src.fields()
	if err != nil {
		return err
	}
	return dest.change(func(draft *TypedUBF) UBFError {
		fields, _ := draft.fields()
		for key := range added {
			fields[key] = append([]any{}, fields[key]...)
		}
		for key, own := range fields {
			draft.put(key, combine(own, append([]any{}, added[key]...)), 0)
		}
		draft.Buf.content.used = sizeOf(draft.Buf.value())
		return nil
	})
}

// BWrite returns the fields in a format that only BRead and TpImport read.
func (u *TypedUBF) BWrite() ([]byte, UBFError) {
	if _, err := u.fields(); err != nil {
		return nil, err
	}
	dump, err := tables().Export(u.Buf.value())
	if err != nil {
		return nil, fail(BEINVAL, "%v", err)
	}
	return dump, nil
}

// BRead replaces the fields with those that BWrite returned.
func (u *TypedUBF) BRead(dump []byte) UBFError {
	value, err := tables().Import(dump)
	if err != nil {
		return fail(BNOTFLD, "%v", err)
	}
	return u.Buf.Ctx.BCpy(u, &TypedUBF{u.Buf.Ctx.newBuffer(value)})
}
