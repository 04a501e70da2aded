// A choice of one object among cards.

import { useId, useState, type ReactNode } from "react";
import { FieldGroup } from "../../../components";
import "./cards.css";

export interface Card {
  value: string;
  label: string;
  detail?: ReactNode;
  icon?: ReactNode;
  disabled?: boolean;
}

interface CardsProps {
  label: string;
  cards: Card[];
  value: string;
  onChange: (value: string) => void;
  /** A button that follows the cards. */
  children?: ReactNode;
}

/** More cards than this get a search field, and scroll. */
const mostWithoutSearch = 10;

export function Cards({ label, cards, value, onChange, children }: CardsProps) {
  const name = useId();
  const [typed, setTyped] = useState("");
  // The first choice comes first in a long list, where it could be out of view.
  const [first] = useState(value);
  const many = cards.length > mostWithoutSearch;
  const shown = cards
    .filter((card) => card.value === value || card.label.toLowerCase().includes(typed.trim().toLowerCase()))
    .sort((a, b) => (many ? Number(b.value === first) - Number(a.value === first) : 0));
  return (
    <FieldGroup label={label}>
      {many && (
        <input
          type="search"
          aria-label={`Search the ${cards.length} choices`}
          placeholder={`Search the ${cards.length} choices`}
          value={typed}
          onChange={({ target }) => setTyped(target.value)}
          onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
        />
      )}
      {/* With nothing to choose, the browser must still refuse the form. */}
      {cards.length === 0 && (
        <input
          aria-label={label}
          placeholder="There is none yet"
          value=""
          required
          onChange={() => undefined}
        />
      )}
      <div className={many ? "cards many" : "cards"}>
        {shown.map((card, i) => (
          <div key={card.value} className="card">
            <input
              id={`${name}-${i}`}
              type="radio"
              name={name}
              required
              aria-describedby={`${name}-${i}-detail`}
              disabled={card.disabled}
              checked={card.value === value}
              onChange={() => onChange(card.value)}
            />
            {card.icon}
            <div>
              <label htmlFor={`${name}-${i}`}>{card.label}</label>
              <small id={`${name}-${i}-detail`}>{card.detail}</small>
            </div>
          </div>
        ))}
        {children}
      </div>
    </FieldGroup>
  );
}
