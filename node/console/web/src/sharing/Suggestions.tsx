// Offers the person's groups and their members while a recipient is typed.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useState } from "react";
import { own } from "../api/calls";
import { Icon } from "../ui/Icon";

const TYPING_DELAY_MS = 200;

export function Suggestions({ typed, onChoose }: { typed: string; onChoose: (recipient: string) => void }): ReactNode {
  const [text, setText] = useState(typed);
  useEffect(() => {
    const timer = setTimeout(() => setText(typed), TYPING_DELAY_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  const { data } = useQuery({
    queryKey: ["colleagues", text],
    queryFn: () => own("FindColleagues", { text }),
    placeholderData: keepPreviousData,
  });
  return (
    <div className="row suggestions">
      {data?.colleagues.map(({ name, recipient, group }) => (
        <button
          key={name}
          type="button"
          className="small"
          aria-pressed={recipient === typed}
          onClick={() => onChoose(recipient)}
        >
          <Icon name={group ? "people" : "person"} tone="quiet" />
          {name}
        </button>
      ))}
    </div>
  );
}
