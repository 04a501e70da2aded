import { CopyBlock } from "../../components";
import { printable, shellWord } from "../../format";
import { loginUser, type Image } from "../images/image";

interface Props {
  address: string;
  /** The properties of the image that the server was made from. */
  image?: Pick<Image, "os_admin_user" | "os_distro">;
  hasKey: boolean;
}

export function SshCommand({ address, image, hasKey }: Props) {
  const user = image && loginUser(image);
  // The user's name comes from the image, and must not be read as an option or a keystroke.
  const known = user && !user.startsWith("-") && user === printable(user);
  return (
    <>
      <CopyBlock label="Command to log in" text={`ssh ${shellWord(`${known ? user : "USER"}@${address}`)}`} />
      {!(known && hasKey) && (
        <p className="muted">
          {!known && "Replace USER with the image's account, such as debian or ubuntu. "}
          {!hasKey && "The server has no SSH key, so this needs a password from the image."}
        </p>
      )}
    </>
  );
}
