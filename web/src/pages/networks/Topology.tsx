import { useLayoutEffect, useRef, useState } from "react";
import { Link } from "react-router";
import { nameOf } from "../../format";
import type { Networking } from "./model";
import { layOut, type Box, type Item, type Rect } from "./topologyLayout";
import "./topology.css";

/** What each kind of thing is called, and its icon as a path in a square of 16 pixels. */
const kinds: Record<string, [label: string, icon: string]> = {
  external: [
    "External network",
    "M8 1.5a6.5 6.5 0 1 0 0 13a6.5 6.5 0 1 0 0-13M1.5 8h13M8 1.5c-4 4-4 9 0 13c4-4 4-9 0-13",
  ],
  router: ["Router", "M2 5h12m-3-3l3 3l-3 3M14 11H2m3-3l-3 3l3 3"],
  network: ["Network", "M1 8h14M8 8V5M6 1h4v4H6zM4 8v3M2 11h4v4H2zM12 8v3M10 11h4v4h-4z"],
  servers: ["Server", "M2 2h12v5H2zM2 9h12v5H2zM4 4.5h2M4 11.5h2"],
  "load-balancers": ["Load balancer", "M1 8h14M5 8l5-5h5M5 8l5 5h5"],
  "floating-ips": ["Floating IP", "M8 15L3.5 8a5 5 0 1 1 9 0zM7 6h2"],
};

const characterWidth = 7.4;

function shorten(text: string, width: number): string {
  const characters = [...text];
  const most = Math.max(2, Math.floor(width / characterWidth));
  return characters.length > most ? `${characters.slice(0, most - 1).join("")}…` : text;
}

/** Draws the networks, routers and what is connected to them, as wide as the space allows. */
export function Topology({ networking }: { networking: Networking }) {
  const frame = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry?.contentRect.width ?? 0)));
    if (frame.current) observer.observe(frame.current);
    return () => observer.disconnect();
  }, []);
  const layout = width > 0 ? layOut(networking, width) : undefined;
  return (
    <div className="topology panel" ref={frame}>
      {layout && (
        <svg role="group" aria-label="Network topology" width={width} height={layout.height}>
          <path className="line" d={layout.lines.join("")} />
          {layout.boxes.map((box, i) => (
            <BoxShape key={box.kind === "repeat" ? i : box.object.id} box={box} />
          ))}
        </svg>
      )}
    </div>
  );
}

interface LabelProps {
  kind: string;
  to: Pick<Item, "area" | "object" | "detail">;
  width: number;
  /** The space at the end of the second line that something else uses. */
  reserved?: number;
  top: number;
}

function Label({ kind, to: { area, object, detail }, width, reserved = 0, top }: LabelProps) {
  const [label, icon] = kinds[kind] ?? [];
  const room = width - 42;
  return (
    <>
      <text className="detail" x={36} y={top + 32}>
        {shorten(detail, (room - reserved) * 1.1)}
      </text>
      <Link to={`/${area}/${encodeURIComponent(object.id)}`}>
        <title>{`${label} ${nameOf(object)}`}</title>
        <rect className="target" x={3} y={top - 1} width={width - 6} height={40} />
        <path className="icon" d={icon} transform={`translate(10 ${top + 11})`} />
        <text className="name" x={36} y={top + 16}>
          {shorten(nameOf(object), room)}
        </text>
      </Link>
    </>
  );
}

// Each shape is an <svg> of its own, which clips text that is wider than estimated.
function BoxShape({ box }: { box: Box }) {
  const { x, y, width, height } = box;
  return (
    <svg className={box.kind} {...{ x, y, width, height }}>
      <rect className="frame" x={0.5} y={0.5} width={width - 1} height={height - 1} rx={8} />
      <Label kind={box.kind === "repeat" ? "network" : box.kind} to={box} width={width} top={6} />
      {box.items.map((item, i) => (
        <ItemShape key={i} item={item} />
      ))}
      {box.more > 0 && (
        <Link to={`/networks/${box.object.id}`}>
          <text className="link" x={12} y={height - 13}>
            and {box.more.toLocaleString("en")} more
          </text>
        </Link>
      )}
    </svg>
  );
}

function ItemShape({ item }: { item: Item & Rect }) {
  const { x, y, width, height, floatingIp } = item;
  const address = floatingIp?.floating_ip_address ?? "";
  return (
    <svg className="item" {...{ x, y, width, height }}>
      <rect className="frame" x={0.5} y={0.5} width={width - 1} height={height - 1} rx={6} />
      <Label kind={item.area} to={item} width={width} reserved={address.length * characterWidth} top={3} />
      {floatingIp && (
        <Link to={`/floating-ips/${floatingIp.id}`}>
          <title>{`Floating IP ${address}`}</title>
          <text className="detail link" x={width - 8} y={35} textAnchor="end">
            {address}
          </text>
        </Link>
      )}
    </svg>
  );
}
