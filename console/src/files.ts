// The one reader of users' files. It gives the text of the clean file, or throws an error that names the cause.
import { bytes } from "./format";

/** What the server takes in one request. */
const FILE_BYTES_MAX = 16 << 20;

export async function readBytes(file: File): Promise<Uint8Array> {
  if (file.size > FILE_BYTES_MAX)
    throw new Error(`file size ${bytes(file.size)} exceeds the limit of ${bytes(FILE_BYTES_MAX)}`);
  return new Uint8Array(await file.arrayBuffer());
}

/** By the byte order mark, or by the zero bytes that ASCII has in UTF-16. */
function encodingOf(content: Uint8Array): string {
  const head = String.fromCharCode(...content.subarray(0, 4));
  if (head === "\xff\xfe\0\0" || head === "\0\0\xfe\xff") throw new Error("UTF-32 is unsupported; use UTF-8");
  if (/^(\xff\xfe|([\s!-~]\0){2})/.test(head)) return "UTF-16LE";
  if (/^(\xfe\xff|(\0[\s!-~]){2})/.test(head)) return "UTF-16BE";
  return "UTF-8";
}

function decode(content: Uint8Array): string {
  const encoding = encodingOf(content);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(content);
  } catch {
    const [before = ""] = new TextDecoder(encoding).decode(content).split("\ufffd", 1);
    throw new Error(`line ${before.split(/\r\n?|\n/).length} is not valid ${encoding}; save the file as UTF-8`);
  }
}

/** Without a byte order mark or blank last lines, and with LF as the line end. */
export function textOf(content: Uint8Array): string {
  const text = decode(content).replace(/\r\n?/g, "\n");
  if (text.includes("\0")) throw new Error("the file contains NUL bytes and is not UTF-8 or UTF-16 text");
  if (!text.trim()) throw new Error("the file is empty");
  const end = text.indexOf("\n", text.trimEnd().length);
  return end < 0 ? text : text.slice(0, end + 1);
}

export function base64Of(content: Uint8Array): string {
  // In pieces, because the number of arguments is limited.
  const PIECE = 8192;
  let binary = "";
  for (let at = 0; at < content.length; at += PIECE) binary += String.fromCharCode(...content.subarray(at, at + PIECE));
  return btoa(binary);
}
