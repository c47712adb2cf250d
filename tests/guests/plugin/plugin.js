import { price } from "shop:plugin/prices";

export const cart = {
  total(lines, discount) {
    let sum = 0;
    for (const line of lines) {
      const each = price(line.product);
      if (each == null) throw `no ${line.product}`;
      sum += each * line.unitCount;
    }
    return discount.tag === "percent" ? (sum * (100 - discount.val)) / 100 : sum;
  },
  reverse: (data) => data.reverse(),
};
