package atmi

import (
	"os"
	"regexp"
	"strconv"

	"muster/xatmi"
)

var leadingInteger = regexp.MustCompile(`^[\s\v]*[-+]?\d+`)

// followsEnduroX reports whether the program wants Enduro/X's results where the defaults differ.
func followsEnduroX() bool { return os.Getenv("XATMI_VENDOR") == "endurox" }

// castInteger converts like atol and a cast in C: it reads no exponent, and wraps around.
func castInteger(value any, fieldType int) (any, bool) {
	switch v := value.(type) {
	case string:
		value = leadingInteger.FindString(v)
	case []byte:
		value = leadingInteger.Find(v)
	}
	wide, ok := xatmi.Convert(value, BFLD_LONG)
	switch integer, _ := wide.(int64); fieldType {
	case BFLD_SHORT:
		return int16(integer), ok
	case BFLD_INT:
		return int32(integer), ok
	}
	return wide, ok
}

// convert is xatmi.Convert, but writes floats with 5 decimals and doubles with 6, as Enduro/X does.
func convert(value any, fieldType int) (any, UBFError) {
	if fieldType == BFLD_STRING || fieldType == BFLD_CARRAY {
		switch v := value.(type) {
		case float32:
			value = strconv.FormatFloat(float64(v), 'f', 5, 32)
		case float64:
			value = strconv.FormatFloat(v, 'f', 6, 64)
		}
	}
	conversion := xatmi.Convert
	isInteger := fieldType == BFLD_SHORT || fieldType == BFLD_INT || fieldType == BFLD_LONG
	if isInteger && followsEnduroX() {
		conversion = castInteger
	}
	converted, ok := conversion(value, fieldType)
	if !ok {
		return nil, fail(BEINVAL, "a %T cannot be converted: use a number, a string or a []byte", value)
	}
	return converted, nil
}

// as converts the result of a lookup to T, which is the Go type of fieldType.
func as[T any](fieldType int) func(any, UBFError) (T, UBFError) {
	return func(value any, err UBFError) (converted T, _ UBFError) {
		if err == nil {
			value, err = convert(value, fieldType)
			converted, _ = value.(T)
		}
		return converted, err
	}
}

// BGetInt16 returns an occurrence, converted to a short.
func (u *TypedUBF) BGetInt16(id, occ int) (int16, UBFError) {
	return as[int16](BFLD_SHORT)(u.get(id, occ))
}

// BGetInt64 returns an occurrence, converted to a long.
func (u *TypedUBF) BGetInt64(id, occ int) (int64, UBFError) {
	return as[int64](BFLD_LONG)(u.get(id, occ))
}

// BGetByte returns an occurrence, converted to a char.
func (u *TypedUBF) BGetByte(id, occ int) (byte, UBFError) {
	return as[byte](BFLD_CHAR)(u.get(id, occ))
}

// BGetFloat32 returns an occurrence, converted to a float.
func (u *TypedUBF) BGetFloat32(id, occ int) (float32, UBFError) {
	return as[float32](BFLD_FLOAT)(u.get(id, occ))
}

// BGetFloat64 returns an occurrence, converted to a double.
func (u *TypedUBF) BGetFloat64(id, occ int) (float64, UBFError) {
	return as[float64](BFLD_DOUBLE)(u.get(id, occ))
}

// BGetString returns an occurrence, converted to a string.
func (u *TypedUBF) BGetString(id, occ int) (string, UBFError) {
	return as[string](BFLD_STRING)(u.get(id, occ))
}

// BGetByteArr returns an occurrence, converted to a carray.
func (u *TypedUBF) BGetByteArr(id, occ int) ([]byte, UBFError) {
	return as[[]byte](BFLD_CARRAY)(u.get(id, occ))
}

// BGetInt is BGetInt64 for an int.
func (u *TypedUBF) BGetInt(id, occ int) (int, UBFError) {
	value, err := u.BGetInt64(id, occ)
	return int(value), err
}

// BVGetInt16 returns an element, converted to a short.
func (v *TypedVIEW) BVGetInt16(member string, occ int, flags int64) (int16, UBFError) {
	return as[int16](BFLD_SHORT)(v.get(member, occ, flags))
}

// BVGetInt64 returns an element, converted to a long.
func (v *TypedVIEW) BVGetInt64(member string, occ int, flags int64) (int64, UBFError) {
	return as[int64](BFLD_LONG)(v.get(member, occ, flags))
}

// BVGetByte returns an element, converted to a char.
func (v *TypedVIEW) BVGetByte(member string, occ int, flags int64) (byte, UBFError) {
	return as[byte](BFLD_CHAR)(v.get(member, occ, flags))
}

// BVGetFloat32 returns an element, converted to a float.
func (v *TypedVIEW) BVGetFloat32(member string, occ int, flags int64) (float32, UBFError) {
	return as[float32](BFLD_FLOAT)(v.get(member, occ, flags))
}

// BVGetFloat64 returns an element, converted to a double.
func (v *TypedVIEW) BVGetFloat64(member string, occ int, flags int64) (float64, UBFError) {
	return as[float64](BFLD_DOUBLE)(v.get(member, occ, flags))
}

// BVGetString returns an element, converted to a string.
func (v *TypedVIEW) BVGetString(member string, occ int, flags int64) (string, UBFError) {
	return as[string](BFLD_STRING)(v.get(member, occ, flags))
}

// BVGetByteArr returns an element, converted to a carray.
func (v *TypedVIEW) BVGetByteArr(member string, occ int, flags int64) ([]byte, UBFError) {
	return as[[]byte](BFLD_CARRAY)(v.get(member, occ, flags))
}

// BVGetInt is BVGetInt64 for an int.
func (v *TypedVIEW) BVGetInt(member string, occ int, flags int64) (int, UBFError) {
	value, err := v.BVGetInt64(member, occ, flags)
	return int(value), err
}
