// A field that reads a file as text, and offers its exact bytes instead.
import { useEffect, useRef, useState } from "react";
import { base64Of, readBytes, textOf } from "../files";
import { Field, Notice } from "../ui";

interface Props {
  label: string;
  /** Gets an empty text for a file that is refused, so that an earlier value is not taken for this file's. */
  onText: (text: string) => void;
  onBytes: (base64: string) => void;
}

export function FileField({ label, onText, onBytes }: Props) {
  const [{ content, problem }, setRead] = useState<{ content?: Uint8Array; problem?: string }>({});
  const field = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (problem) field.current?.scrollIntoView({ block: "nearest" });
  }, [problem]);
  const read = async (file?: File) => {
    if (!file) return setRead({});
    let content;
    try {
      content = await readBytes(file);
      onText(textOf(content));
      setRead({ content });
    } catch (error) {
      onText("");
      setRead({ content, problem: `Cannot read ${file.name}: ${(error as Error).message}.` });
    }
  };
  const keepBytes = (content: Uint8Array) => {
    onBytes(base64Of(content));
    setRead({});
  };
  return (
    <div className="stack" ref={field}>
      <Field label={label}>
        {(link) => <input {...link} type="file" onChange={(event) => read(event.target.files?.[0])} />}
      </Field>
      {problem && <Notice tone="bad">{problem}</Notice>}
      {content && (
        <div>
          <button type="button" className="small" onClick={() => keepBytes(content)}>
            Use raw bytes
          </button>
        </div>
      )}
    </div>
  );
}
