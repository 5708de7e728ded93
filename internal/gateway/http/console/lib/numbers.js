// Keys and values as the big-endian numbers that Kafka's serializers write.

function integer(title, size) {
  const bits = 8 * size;
  return {
    title, size,
    read: (data) => String(BigInt.asIntN(bits, data.reduce((n, byte) => (n << 8n) | BigInt(byte), 0n))),
    write(input) {
      if (!/^-?\d+$/.test(input) || BigInt.asIntN(bits, BigInt(input)) !== BigInt(input)) return null;
      return Uint8Array.from({ length: size }, (_, i) => Number(BigInt.asUintN(8, BigInt(input) >> BigInt(bits - 8 - 8 * i))));
    },
  };
}

// shortest returns the number with the fewest digits that is the same 32-bit float.
function shortest(n) {
  return Array.from({ length: 9 }, (_, i) => Number(n.toPrecision(i + 1))).find((candidate) => Math.fround(candidate) === n) ?? n;
}

function float(title, size) {
  return {
    title, size,
    read(data) {
      const n = new DataView(data.buffer, data.byteOffset)[`getFloat${8 * size}`](0);
      return Object.is(n, -0) ? '-0' : String(size === 4 ? shortest(n) : n);
    },
    write(input) {
      if (input === '' || (Number.isNaN(Number(input)) && input !== 'NaN')) return null;
      const data = new Uint8Array(size);
      new DataView(data.buffer)[`setFloat${8 * size}`](0, Number(input));
      return data;
    },
  };
}

// A format's read takes exactly size bytes. Its write returns them for a text, or null if that is no such number.
export const numberFormats = new Map([
  ['long', integer('Long', 8)], ['integer', integer('Integer', 4)], ['short', integer('Short', 2)],
  ['double', float('Double', 8)], ['float', float('Float', 4)],
]);
