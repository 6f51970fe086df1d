/** A service: muster serve greet -- node greeter.mjs */
import { serve } from "@muster/muster";

serve({ greet: (name) => `Hello ${name}, says JavaScript` });
