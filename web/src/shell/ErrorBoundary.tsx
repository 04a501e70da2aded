import { Component, type ReactNode } from "react";
import { Button, Notice } from "../components";
import { messageOf } from "../format";

interface Props {
  /** The error is cleared when this changes. */
  resetKey: string;
  children: ReactNode;
}

/** Keeps the navigation usable when a page fails to load or to render. */
export class ErrorBoundary extends Component<Props, { message?: string }> {
  state: { message?: string } = {};

  static getDerivedStateFromError(error: unknown) {
    return { message: messageOf(error) };
  }

  componentDidUpdate(previous: Props) {
    if (previous.resetKey !== this.props.resetKey && this.state.message)
      this.setState({ message: undefined });
  }

  render() {
    if (!this.state.message) return this.props.children;
    return (
      <Notice tone="bad" action={<Button onClick={() => location.reload()}>Reload</Button>}>
        This page could not be shown. The node may be unreachable, or it was upgraded since the page was
        loaded. ({this.state.message})
      </Notice>
    );
  }
}
